//! The server API's lists that span cells: reports, bans, and the cells themselves.

use std::sync::Arc;
use std::time::Duration;

use cell_api::model::{self, Raw, ReportId, ReportState};
use cell_api::op::{ClusterOp, Listed, Request};
use cell_api::{Json, Outcome};
use cell_core::{CatalogPage, CatalogPosition, ReportView};
use cell_protocol::Failure;
use cell_types::{CellName, KeyRange, MediaType, PlacementKey, Timestamp};
use futures_util::future::join_all;
use serde::Serialize;
use tokio::time::{Instant, timeout};

use super::home::Home;
use super::home::convert::parse_position;
use crate::cluster::rpc::Router;
use crate::common::render;

/// After this time a page is returned as it is, and a cell that has not answered counts as silent.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The items of one range, and the cursor after them.
type Part = (Vec<Raw>, Option<String>);

pub(crate) struct Overview {
    pub(crate) router: Arc<Router>,
    pub(crate) home: Arc<Home>,
}

impl Overview {
    /// Asks one range after another, until the page is full.
    pub(crate) async fn list(&self, of: Listed, mut cursor: Option<String>, limit: u32) -> Outcome {
        let (mut items, began) = (Vec::new(), Instant::now());
        loop {
            let (key, limit) = (position(cursor.clone())?.placement(), limit - items.len() as u32);
            let (more, next): Part =
                self.router.call(key, Request::Cluster(ClusterOp::List { of, cursor, limit })).await?.parse()?;
            let is_full = more.len() == limit as usize;
            items.extend(more);
            cursor = next;
            if is_full || cursor.is_none() || began.elapsed() > ANSWER_WITHIN {
                break;
            }
        }
        let items = Json::of(&items);
        Ok(match of {
            Listed::Bans => Json::of(&model::Bans { bans: items.parse()?, next: cursor }),
            Listed::OpenReports | Listed::ResolvedReports => {
                Json::of(&model::Reports { reports: items.parse()?, next: cursor })
            }
        })
    }

    pub(crate) async fn cells(&self, cells: Vec<CellName>) -> Outcome {
        let describe = async |cell: CellName| {
            let load = timeout(ANSWER_WITHIN, self.router.call_cell(&cell, Request::Cluster(ClusterOp::Cells))).await;
            model::Cell { cell, load: load.ok().and_then(|outcome| outcome.and_then(|json| json.parse()).ok()) }
        };
        Ok(Json::of(&model::Cells { cells: join_all(cells.into_iter().map(describe)).await }))
    }

    /// Executes one cell's part at its leader.
    pub(crate) async fn serve(&self, op: ClusterOp) -> Outcome {
        match op {
            ClusterOp::List { of: Listed::Bans, cursor, limit } => {
                let (from, now) = (position(cursor)?, self.home.leader.replica.time());
                let page = self.home.leader.read_confirmed(|state| state.bans(from, limit as usize, now)).await?;
                Ok(part(page, |(user, until)| model::BannedUser {
                    user,
                    until: Some(until).filter(|until| *until < Timestamp::MAX),
                }))
            }
            ClusterOp::List { of, cursor, limit } => {
                let (from, are_resolved) = (position(cursor)?, of == Listed::ResolvedReports);
                Ok(part(
                    self.home.leader.read_confirmed(|state| state.reports(are_resolved, from, limit as usize)).await?,
                    report,
                ))
            }
            ClusterOp::Cells => {
                let owned = self
                    .home
                    .leader
                    .read_confirmed(|state| Ok(Ok(state.ranges().iter().map(|(range, _)| range.len()).sum::<u128>())))
                    .await?;
                let space = self.home.leader.replica.space();
                Ok(Json::of(&model::CellLoad {
                    share: owned as f64 / KeyRange::ALL.len() as f64,
                    sessions: self.home.stats().sessions as u64,
                    rate: self.home.rate(KeyRange::ALL) as f64 / 1_000.0,
                    used_bytes: space.map(|space| space.used_bytes),
                    total_bytes: space.map(|space| space.size_bytes),
                }))
            }
            ClusterOp::Relay { conversation, members, frame } => {
                self.home.leader.check_caught_up()?;
                Ok(Json::of(&self.home.relay.deliver(conversation, &members, false, &frame)))
            }
        }
    }
}

fn position(cursor: Option<String>) -> Result<CatalogPosition, Failure> {
    Ok(parse_position(cursor)?.unwrap_or_else(|| CatalogPosition::before(PlacementKey::new(0))))
}

fn part<T, M: Serialize>(page: CatalogPage<T>, render: impl Fn(T) -> M) -> Json {
    Json::of(&(page.items.into_iter().map(render).collect::<Vec<_>>(), page.next.map(|next| next.to_string())))
}

fn report(ReportView { conversation: conv, eseq, report, files }: ReportView) -> model::Report {
    let file = |(file, info): (_, cell_types::FileInfo)| {
        let r#type = info.content.map_or(MediaType::Other, |content| content.media_type);
        model::ReportedFile { file, name: info.name, size: info.size, r#type }
    };
    model::Report {
        id: ReportId(conv, eseq).to_string(),
        conv,
        cseq: report.message.cseq,
        by: report.by,
        reason: report.reason,
        comment: report.comment,
        ts: report.ts,
        state: if report.resolved_at.is_some() { ReportState::Resolved } else { ReportState::Open },
        note: report.note,
        msg: render::message(conv, &report.message),
        files: files.into_iter().map(file).collect(),
    }
}
