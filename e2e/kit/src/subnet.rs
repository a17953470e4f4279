//! The addresses and names of one test's network namespaces. A test owns them while it holds a file lock, which the
//! kernel releases however the process exits. The next owner removes the leftovers of a killed run.

use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::process::Command;

use anyhow::Context;

/// The networks 198.18.N.0/24, which are reserved for tests between devices (RFC 2544).
const NETWORK: [u8; 2] = [198, 18];

/// Where `ip netns` keeps its names.
pub(crate) const NAMESPACES: &str = "/run/netns";

/// Has room for 64 links of two addresses, one device in the host's network, and any number of namespaces. Cleaned up
/// on drop.
#[derive(Debug)]
pub(crate) struct Subnet {
    number: u8,
    _lock: File,
}

impl Subnet {
    /// Acquires the first subnet that no running test holds. Needs root.
    pub(crate) fn acquire() -> anyhow::Result<Self> {
        crate::namespace::need_root()?;
        (0..=u8::MAX)
            .find_map(|number| Self::try_acquire(number).transpose())
            .context("all subnets of tests are in use")?
    }

    fn try_acquire(number: u8) -> anyhow::Result<Option<Self>> {
        let path = format!("/run/chatcells-subnet-{number}.lock");
        let lock = File::create(&path).with_context(|| format!("failed to create {path}"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error).with_context(|| format!("failed to lock {path}")),
        }
        let subnet = Self { number, _lock: lock };
        subnet.clean_up().context("failed to remove what an earlier test has left")?;
        Ok(Some(subnet))
    }

    /// The subnet in CIDR notation.
    pub(crate) fn prefix(&self) -> String {
        format!("{}/24", self.address(0))
    }

    /// The first address of a link, which is a /30.
    pub(crate) fn near(&self, link: u8) -> Ipv4Addr {
        self.address(4 * link + 1)
    }

    /// The second address of a link.
    pub(crate) fn far(&self, link: u8) -> Ipv4Addr {
        self.address(4 * link + 2)
    }

    /// The name of the device in the host's network. Device names have at most 15 bytes.
    pub(crate) fn device(&self) -> String {
        format!("chatcells{}", self.number)
    }

    /// The name for one of its namespaces.
    pub(crate) fn namespace(&self, label: &str) -> String {
        format!("{}-{label}", self.device())
    }

    fn address(&self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(NETWORK[0], NETWORK[1], self.number, host)
    }

    fn clean_up(&self) -> anyhow::Result<()> {
        // Open sockets keep a namespace alive for a while. Deleting the device removes the route to it immediately.
        if self.has_device() {
            ip(&["link", "del", &self.device()])?;
        }
        self.namespaces()?.iter().try_for_each(|namespace| ip(&["netns", "del", namespace]))
    }

    fn has_device(&self) -> bool {
        ip(&["link", "show", "dev", &self.device()]).is_ok()
    }

    fn namespaces(&self) -> anyhow::Result<Vec<String>> {
        let entries = match fs::read_dir(NAMESPACES) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.with_context(|| format!("failed to list {NAMESPACES}"))?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        let mut names = names.collect::<anyhow::Result<Vec<_>>>()?;
        names.retain(|name| name.starts_with(&self.namespace("")));
        Ok(names)
    }
}

impl Drop for Subnet {
    fn drop(&mut self) {
        if let Err(error) = self.clean_up() {
            eprintln!("{error:#}");
        }
    }
}

/// Runs `ip`. An error includes its output.
pub(crate) fn ip(arguments: &[&str]) -> anyhow::Result<()> {
    crate::tool::run(Command::new("ip").args(arguments))
}

#[cfg(test)]
mod tests {
    use std::mem::ManuallyDrop;

    use super::*;

    /// Other tests take the lowest numbers.
    const LAST: u8 = u8::MAX;

    #[test]
    fn leftovers_of_a_killed_test_are_removed_but_a_running_test_keeps_its_subnet_as_root() {
        let killed = ManuallyDrop::new(Subnet::try_acquire(LAST).unwrap().unwrap());
        let namespace = killed.namespace("left");
        ip(&["netns", "add", &namespace]).unwrap();
        ip(&["link", "add", &killed.device(), "type", "veth", "peer", "name", "far", "netns", &namespace]).unwrap();
        assert!(Subnet::try_acquire(LAST).unwrap().is_none());
        assert!(killed.has_device());
        assert_eq!(killed.namespaces().unwrap(), [namespace]);

        killed._lock.unlock().unwrap();
        let next = Subnet::try_acquire(LAST).unwrap().unwrap();
        assert!(!next.has_device());
        assert!(next.namespaces().unwrap().is_empty());
    }
}
