//! The parsed output of `chatctl status -o json`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;

use anyhow::Context;
use cell_types::{KeyRange, Level, PlacementKey};
use serde::{Deserialize, Deserializer};

use crate::pid::Pid;

/// The whole document.
#[derive(Debug, Clone, Deserialize)]
pub struct Status {
    pub cluster: String,
    pub ready: bool,
    pub conditions: Vec<Condition>,
    pub cells: Vec<Cell>,
    /// Release 0.1.0 reports none.
    #[serde(default)]
    pub gateways: Vec<Gateway>,
    /// The moves in progress.
    pub moves: Vec<Move>,
    /// The active feature level. Release 0.1.0 reports none.
    pub level: Option<Level>,
    /// The highest level that every replica supports, if all of them respond.
    #[serde(rename = "supportedLevel")]
    pub supported_level: Option<Level>,
    pub restore: Option<Restore>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    pub era: u64,
    pub cells: Vec<String>,
    pub phase: String,
    pub restored_until: BTreeMap<String, Option<String>>,
    pub empty_ranges: Vec<String>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CellBackup {
    pub stored_until: Option<String>,
    pub lag_s: u64,
    pub code: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Move {
    pub from: String,
    pub to: String,
    pub phase: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    pub status: String,
    pub reason: String,
    pub message: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Cell {
    pub name: String,
    pub leader: Option<String>,
    pub ranges: Vec<Range>,
    pub replicas: Vec<Replica>,
    pub backup: Option<CellBackup>,
}

impl Cell {
    /// In Unix milliseconds.
    pub fn stored_until(&self) -> Option<u64> {
        let time: jiff::Timestamp = self.backup.as_ref()?.stored_until.as_ref()?.parse().ok()?;
        time.as_millisecond().try_into().ok()
    }

    pub fn first_range(&self) -> anyhow::Result<KeyRange> {
        let Range { start, end } = self.ranges.first().with_context(|| format!("{} has no range", self.name))?;
        Ok(format!("{start:x}-{end:x}").parse()?)
    }

    pub fn owns(&self, key: PlacementKey) -> bool {
        self.ranges.iter().any(|range| (range.start..range.end).contains(&u128::from(key.get())))
    }
}

#[derive(Debug, Clone, Deserialize)]
pub struct Range {
    #[serde(deserialize_with = "hexadecimal")]
    start: u128,
    #[serde(deserialize_with = "hexadecimal")]
    end: u128,
}

fn hexadecimal<'de, D: Deserializer<'de>>(from: D) -> Result<u128, D::Error> {
    u128::from_str_radix(&String::deserialize(from)?, 16).map_err(serde::de::Error::custom)
}

#[derive(Debug, Clone, Deserialize)]
pub struct Replica {
    pub name: String,
    pub role: Role,
    pub pid: Option<Pid>,
    pub client: SocketAddr,
    pub admin: SocketAddr,
    pub metrics: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Gateway {
    pub name: String,
    pub pid: Option<Pid>,
    pub client: SocketAddr,
    pub admin: SocketAddr,
    pub metrics: String,
    pub ready: bool,
    /// None if it does not answer.
    pub connections: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Follower,
    Learner,
    Down,
}

impl Status {
    /// Fails if the text does not match the documented format of `status`.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        serde_json::from_str(text).with_context(|| format!("a status of another shape: {text}"))
    }

    /// Whether some condition has this reason.
    pub fn has_reason(&self, reason: &str) -> bool {
        self.conditions.iter().any(|condition| condition.reason == reason)
    }

    /// Whether the condition of this type is true.
    pub fn is_true(&self, kind: &str) -> bool {
        self.conditions.iter().any(|condition| condition.kind == kind && condition.status == "True")
    }

    pub fn cell(&self, name: &str) -> anyhow::Result<&Cell> {
        self.cells.iter().find(|cell| cell.name == name).with_context(|| format!("there is no cell {name}: {self}"))
    }

    /// The phase of the newest restore.
    pub fn phase(&self) -> Option<&str> {
        self.restore.as_ref().map(|restore| restore.phase.as_str())
    }

    pub fn replicas(&self) -> impl Iterator<Item = &Replica> {
        self.cells.iter().flat_map(|cell| &cell.replicas)
    }

    pub fn replica(&self, name: &str) -> Option<&Replica> {
        self.replicas().find(|replica| replica.name == name)
    }

    pub fn gateway(&self, name: &str) -> Option<&Gateway> {
        self.gateways.iter().find(|gateway| gateway.name == name)
    }

    /// The first cell's leader, if that replica also reports the leader role.
    pub fn leader(&self) -> Option<&Replica> {
        self.leader_of(&self.cells.first()?.name)
    }

    pub fn leader_of(&self, cell: &str) -> Option<&Replica> {
        let name = self.cells.iter().find(|known| known.name == cell)?.leader.as_deref()?;
        self.replica(name).filter(|replica| replica.role == Role::Leader)
    }

    pub fn followers(&self) -> impl Iterator<Item = &Replica> {
        self.replicas().filter(|replica| replica.role == Role::Follower)
    }

    /// Whether the cluster is ready, every replica is a running voter, and every gateway is ready.
    pub fn is_healthy(&self) -> bool {
        let votes = |replica: &Replica| matches!(replica.role, Role::Leader | Role::Follower) && replica.pid.is_some();
        let have_leaders = self.cells.iter().all(|cell| self.leader_of(&cell.name).is_some());
        self.ready && have_leaders && self.replicas().all(votes) && self.gateways.iter().all(|gateway| gateway.ready)
    }
}

/// One line with the roles and conditions.
impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ready: {}", self.ready)?;
        for replica in self.replicas() {
            let pid = replica.pid.map_or("-".to_owned(), |pid| pid.to_string());
            write!(f, ", {} {:?} {pid}", replica.name, replica.role)?;
        }
        for Gateway { name, pid, ready, .. } in &self.gateways {
            let pid = pid.map_or("-".to_owned(), |pid| pid.to_string());
            write!(f, ", {name} {} {pid}", if *ready { "Ready" } else { "NotReady" })?;
        }
        for condition in &self.conditions {
            write!(f, ", {}={} ({}: {})", condition.kind, condition.status, condition.reason, condition.message)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENT: &str = r#"{"cluster":"local","ready":true,
        "conditions":[{"type":"Ready","status":"True","reason":"AllServe","message":"…"}],
        "cells":[{"name":"c0","leader":"c0-1","ranges":[{"start":"0000000000000000","end":"10000000000000000","epoch":1}],
        "replicas":[
        {"name":"c0-0","role":"follower","pid":4242,"client":"127.0.0.1:8080","admin":"127.0.0.1:41001","metrics":"http://127.0.0.1:41002/metrics"},
        {"name":"c0-1","role":"leader","pid":4243,"client":"127.0.0.1:8081","admin":"127.0.0.1:41003","metrics":"http://127.0.0.1:41004/metrics"},
        {"name":"c0-2","role":"ROLE","pid":null,"client":"127.0.0.1:8082","admin":"127.0.0.1:41005","metrics":"http://127.0.0.1:41006/metrics"}]}],
        "moves":[]}"#;

    #[test]
    fn the_documented_shape_is_read() {
        let status = Status::parse(&DOCUMENT.replace("ROLE", "down")).unwrap();
        assert_eq!(status.leader().unwrap().name, "c0-1");
        assert_eq!(status.followers().count(), 1);
        assert!(!status.is_healthy(), "c0-2 is down");
    }

    #[test]
    fn a_leader_must_report_the_leader_role() {
        let status =
            Status::parse(&DOCUMENT.replace(r#""leader":"c0-1""#, r#""leader":"c0-0""#).replace("ROLE", "learner"));
        assert!(status.unwrap().leader().is_none());
    }

    #[test]
    fn another_shape_is_an_error() {
        assert!(Status::parse(&DOCUMENT.replace("ROLE", "king")).is_err());
        assert!(Status::parse("{}").is_err());
    }
}
