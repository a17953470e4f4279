//! Cold storage in a run: old history is sealed, edited and sealed again while ranges move, the store fails and cells are restored.
//! Walks and the collection of garbage take seconds here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cell_api::op::{ConversationOp, HistoryPage, Json, Request};
use cell_backup::{ClusterFile, Fault, MemoryStore, Store};
use cell_core::record::{Actor, Amend, AmendKind, Change, Import, ImportedMessage};
use cell_protocol::ErrorCode;
use cell_server::durability::cold::{Destination, Settings};
use cell_types::cold::ColdStatus;
use cell_types::{Body, ConversationId, Cseq, MessageId, Timestamp};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::fixture::{Fixture, user};
use super::scenario::Move;
use super::{Failure, fail, now};
use crate::client::RunPhase;
use crate::machine::{EPOCH_MS, Seed};

const KEPT: &str = "sealed history stays";
const COLLECTED: &str = "garbage is collected";

const ORPHAN: &str = "segments/80/8000000000000000-0000000000000001";

const CONVERSATIONS: u32 = 12;
const MESSAGES: u64 = 70;
const IMPORTED_AT: Timestamp = Timestamp::from_millis(EPOCH_MS - 86_400_000);

const WALK_PERIOD: Duration = Duration::from_secs(1);
const SEAL_WITHIN: Duration = Duration::from_secs(2);

/// Some backups fall further behind, which must stop the collection of garbage.
const KEEP: Duration = Duration::from_secs(12);

/// Enough for a repack, the end of the segment's references, and two counts.
const COLLECTED_WITHIN: Duration = Duration::from_secs(24);

/// Longer than a restore with retries takes.
const ANSWERED_WITHIN: Duration = Duration::from_secs(200);

pub(super) struct Archive<'a> {
    fixture: &'a Fixture<'a>,
    store: MemoryStore,
    random: SmallRng,
    /// For each message, the bodies that it has had, each with the time of its acknowledgement.
    versions: BTreeMap<ConversationId, Vec<Vec<(u64, Timestamp)>>>,
    /// Every object that the store has had.
    written: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Page {
    msgs: Vec<Shown>,
}

#[derive(Deserialize)]
struct Shown {
    body: u64,
}

impl<'a> Archive<'a> {
    /// Configures every replica. Call it before the cluster starts.
    pub(super) fn attach(fixture: &'a Fixture<'a>) -> Self {
        let (scenario, store) = (fixture.scenario, MemoryStore::default());
        store.set_latency(Duration::from_millis(scenario.seed % 40));
        let cluster = ClusterFile { cluster: "sim".parse().expect("a cluster's name"), uid: scenario.seed.into() };
        // Otherwise the loss of one cell takes more pieces than the code has to spare.
        let has_pieces = scenario.has_pieces && scenario.replicas == 1 && scenario.cells > 2;
        fixture.cluster.seal_into(&Settings {
            name: if has_pieces { "cells" } else { "s3://sealed" }.to_owned(),
            store: if has_pieces {
                Destination::Cells
            } else {
                Destination::External { store: Arc::new(store.clone()), cluster }
            },
            after: Duration::from_hours(12),
            keep: KEEP,
            seal_within: SEAL_WITHIN,
            first_walk_after: WALK_PERIOD,
            walk_period: WALK_PERIOD,
            replace_after: Duration::from_secs(5),
        });
        let random = Seed(scenario.seed).fork("archive", 0).rng();
        Self { fixture, store, random, versions: BTreeMap::new(), written: BTreeSet::new() }
    }

    /// Imports the history, moves a part of each cell once it is sealed, and makes garbage for as long as collecting it takes.
    pub(super) async fn prepare(&mut self) -> Result<(), Failure> {
        let scenario = self.fixture.scenario;
        for number in 0..CONVERSATIONS {
            let users = (user(&format!("old{number}.{}", scenario.seed)), user("archivist"));
            let message = |_| ImportedMessage {
                sender: users.0.clone(),
                ts: IMPORTED_AT,
                body: body(0),
                re: None,
                reactions: Vec::new(),
            };
            let (conversation, messages) =
                (ConversationId::direct(&users.0, &users.1), (0..MESSAGES).map(message).collect());
            self.call(
                Change::new(Actor::Backend(None), Import::new(conversation, Some(users), Cseq::ZERO, messages)).into(),
            )
            .await?;
            self.versions.insert(conversation, vec![vec![(0, now())]; MESSAGES as usize]);
        }
        sleep(3 * WALK_PERIOD).await;
        if !self.store.objects().is_empty() {
            self.store.put(ORPHAN, "left by a restore".into()).await.expect("the store has no fault yet");
        }
        for from in 0..scenario.cells {
            self.fixture.start_move(Move::between(from, (from + 1) % scenario.cells)).await;
        }
        let end = Instant::now() + COLLECTED_WITHIN;
        self.edit_until(|| Instant::now() >= end).await
    }

    pub(super) async fn edit_while_active(&mut self) -> Result<(), Failure> {
        let phase = self.fixture.run_phase.subscribe();
        self.edit_until(|| *phase.borrow() != RunPhase::Active).await
    }

    /// Every other conversation stays as it is, so that segments keep some of their references.
    async fn edit_until(&mut self, is_over: impl Fn() -> bool) -> Result<(), Failure> {
        while !is_over() {
            let id = *self
                .versions
                .keys()
                .nth(2 * self.random.random_range(0..CONVERSATIONS as usize / 2))
                .expect("it was imported");
            let (index, version) = (self.random.random_range(0..MESSAGES), self.random.random_range(1..1_000_000_000));
            let edit = AmendKind::Edit { mid: MessageId::from_u128(version.into()), body: body(version) };
            let edit = Change::new(Actor::Backend(None), Amend::new(id, Cseq::new(index + 1), edit));
            if self.random.random_bool(0.03) {
                self.fixture.note("cold store fails");
                self.store.set_fault(Some(
                    [Fault::Unreachable, Fault::Full, Fault::LostResponse][self.random.random_range(0..3)],
                ));
                sleep(WALK_PERIOD).await;
                self.store.set_fault(None);
            }
            self.check(id).await?;
            if self.call(edit.into()).await?.is_some() {
                self.versions.get_mut(&id).expect("it was imported")[index as usize].push((version, now()));
            }
            self.written.extend(self.store.objects().into_keys());
            sleep(Duration::from_millis(self.random.random_range(0..200))).await;
        }
        Ok(())
    }

    /// Runs once the cluster is idle.
    pub(super) async fn finish(&mut self) -> Result<(), Failure> {
        sleep(COLLECTED_WITHIN).await;
        for id in self.versions.keys().copied().collect::<Vec<_>>() {
            self.check(id).await?;
        }
        let status = |cell: &crate::cluster::Cell| cell.leader()?.assembly()?.cold.status();
        let statuses: Vec<ColdStatus> = self.fixture.cluster.cells.iter().filter_map(status).collect();
        let sum = |of: fn(&ColdStatus) -> u64| statuses.iter().map(of).sum::<u64>();
        if sum(|it| it.degraded) > 0 || statuses.iter().any(|status| status.problem.is_some()) {
            return fail(KEPT, format!("cold storage is unhealthy: {statuses:?}"));
        }
        // Each segment in use has a conversation.
        if sum(|it| it.segments) > CONVERSATIONS.into() || sum(|it| it.messages) > u64::from(CONVERSATIONS) * MESSAGES {
            return fail(COLLECTED, format!("{statuses:?}"));
        }
        let objects = self.store.objects().into_keys().filter(|name| name.starts_with("segments/")).count() as u64;
        if objects > 2 * u64::from(CONVERSATIONS) || self.store.objects().contains_key(ORPHAN) {
            return fail(COLLECTED, format!("objects without a row are left: {:?}", self.store.objects().keys()));
        }
        if self.written.len() > self.store.objects().len() {
            self.fixture.note("segments deleted");
        }
        Ok(())
    }

    /// Each message must have its last body, or an earlier one if a restore may have lost the later ones.
    async fn check(&mut self, id: ConversationId) -> Result<(), Failure> {
        let mut shown = Vec::new();
        // A page ends before history that cannot be read.
        while (shown.len() as u64) < MESSAGES {
            let read = ConversationOp::History {
                page: HistoryPage::After(Cseq::new(shown.len() as u64)),
                limit: MESSAGES as u32,
            };
            let page =
                self.call(Request::Conversation(id, read)).await?.map(|json| json.parse::<Page>().expect("a page"));
            let Some(page) = page.filter(|page| !page.msgs.is_empty()) else { break };
            shown.extend(page.msgs);
        }
        let ledger = self.fixture.ledger.lock();
        for (index, versions) in self.versions[&id].iter().enumerate() {
            let certain = versions.iter().rposition(|(_, at)| !ledger.may_be_lost(id.home(), *at));
            let is_allowed = match shown.get(index) {
                Some(shown) => versions[certain.unwrap_or(0)..].iter().any(|(version, _)| *version == shown.body),
                None => certain.is_none(),
            };
            if !is_allowed {
                let shown = shown.get(index).map(|shown| shown.body);
                return fail(KEPT, format!("message {} of {id} is {shown:?} after {versions:?}", index + 1));
            }
        }
        Ok(())
    }

    /// Calls random replicas until the outcome is known. `None` if the conversation does not exist.
    async fn call(&mut self, request: Request) -> Result<Option<Json>, Failure> {
        let began = Instant::now();
        loop {
            match self.fixture.cluster.random_replica(&mut self.random).call_api(request.clone()).await {
                Some(Ok(json)) => return Ok(Some(json)),
                Some(Err(failure)) if failure.code == ErrorCode::NotFound => return Ok(None),
                Some(Err(failure)) if !failure.code.is_temporary() || began.elapsed() > ANSWERED_WITHIN => {
                    return fail(KEPT, format!("{request:?} failed: {failure:?}"));
                }
                _ => sleep(Duration::from_millis(200)).await,
            }
        }
    }
}

fn body(version: u64) -> Body {
    Body::from_checked(version.to_string().into())
}
