//! Cold storage on the wire, and the client's call for it.

use cell_types::cold::{ColdProblem, ColdRun, ColdStatus, ColdTask};

use crate::backup::requests::{parse_all, texts};
use crate::client::{CHANGE_TIMEOUT, Client, Error, call};
use crate::{field, wire};

impl Client {
    /// See [`crate::Admin::cold`].
    pub async fn cold(&self, task: ColdTask) -> Result<u64, Error> {
        let (verify, lose) = (task == ColdTask::Verify, task == ColdTask::Lose);
        let request = || wire::ColdRequest { fence: Some((&self.fence).into()), verify, lose };
        Ok(call!(self.admin.cold(request()), CHANGE_TIMEOUT).await?.number)
    }
}

impl From<ColdStatus> for wire::ColdStatus {
    fn from(
        ColdStatus { store, messages, bytes, segments, degraded, holders, problem, seal, verify }: ColdStatus,
    ) -> Self {
        let run = |ColdRun { number, permille, count, repaired, problems, is_finished }| wire::ColdRun {
            number,
            permille,
            count,
            repaired,
            problems,
            finished: is_finished,
        };
        let problem = problem.map(|(problem, why)| match problem {
            ColdProblem::StoreUnreachable => wire::cold_status::Problem::StoreUnreachable(why),
            ColdProblem::StoreFull => wire::cold_status::Problem::StoreFull(why),
            ColdProblem::StoreInUse => wire::cold_status::Problem::StoreInUse(why),
            ColdProblem::Damaged => wire::cold_status::Problem::Damaged(why),
            ColdProblem::StoreChanged => wire::cold_status::Problem::StoreChanged(why),
        });
        let (holders, seal, verify) = (texts(&holders), seal.map(run), verify.map(run));
        Self { store, messages, bytes, segments, degraded, holders, problem, seal, verify }
    }
}

impl TryFrom<wire::ColdStatus> for ColdStatus {
    type Error = field::Error;

    fn try_from(status: wire::ColdStatus) -> Result<Self, Self::Error> {
        let wire::ColdStatus { store, messages, bytes, segments, degraded, holders, problem, seal, verify } = status;
        let run = |wire::ColdRun { number, permille, count, repaired, problems, finished }| ColdRun {
            number,
            permille,
            count,
            repaired,
            problems,
            is_finished: finished,
        };
        let problem = problem.map(|problem| match problem {
            wire::cold_status::Problem::StoreUnreachable(why) => (ColdProblem::StoreUnreachable, why),
            wire::cold_status::Problem::StoreFull(why) => (ColdProblem::StoreFull, why),
            wire::cold_status::Problem::StoreInUse(why) => (ColdProblem::StoreInUse, why),
            wire::cold_status::Problem::Damaged(why) => (ColdProblem::Damaged, why),
            wire::cold_status::Problem::StoreChanged(why) => (ColdProblem::StoreChanged, why),
        });
        let (holders, seal, verify) = (parse_all("holders", &holders)?, seal.map(run), verify.map(run));
        Ok(Self { store, messages, bytes, segments, degraded, holders, problem, seal, verify })
    }
}
