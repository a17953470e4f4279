//! Compaction on the wire, and the client's calls for it.

use cell_types::compaction::{Compaction, Outcome, Phase};

use crate::client::{CHANGE_TIMEOUT, Error, call};
use crate::wire::compaction_response::{Last, Phase as WirePhase};
use crate::{Client, wire};

impl Client {
    /// See [`crate::Admin::compact`].
    pub async fn compact(&self) -> Result<Compaction, Error> {
        call!(self.admin.compact(self.compaction_request()), CHANGE_TIMEOUT).await.map(Compaction::from)
    }

    pub async fn compaction(&self) -> Result<Compaction, Error> {
        call!(self.admin.compaction(self.compaction_request()), CHANGE_TIMEOUT).await.map(Compaction::from)
    }

    fn compaction_request(&self) -> wire::CompactionRequest {
        wire::CompactionRequest { fence: Some((&self.fence).into()) }
    }
}

impl From<Compaction> for wire::CompactionResponse {
    fn from(
        Compaction { file_bytes, reclaimable_bytes, phase, completed, failed, last, unwiped_s }: Compaction,
    ) -> Self {
        let phase = match phase {
            Phase::Idle => None,
            Phase::Waiting => Some(WirePhase::Waiting(wire::Empty {})),
            Phase::Copying { bytes_done, bytes_total } => {
                Some(WirePhase::Copying(wire::Progress { bytes_done, bytes_total }))
            }
        };
        let last = last.map(|last| match last {
            Outcome::Compacted { bytes_before, bytes_after } => {
                Last::Compacted(wire::Compacted { bytes_before, bytes_after })
            }
            Outcome::Wiped => Last::Wiped(wire::Empty {}),
            Outcome::Failed(why) => Last::Failure(why),
        });
        Self { file_bytes, reclaimable_bytes, phase, completed, failed, last, unwiped_s }
    }
}

impl From<wire::CompactionResponse> for Compaction {
    fn from(response: wire::CompactionResponse) -> Self {
        let wire::CompactionResponse { file_bytes, reclaimable_bytes, phase, completed, failed, last, unwiped_s } =
            response;
        let phase = match phase {
            None => Phase::Idle,
            Some(WirePhase::Waiting(_)) => Phase::Waiting,
            Some(WirePhase::Copying(wire::Progress { bytes_done, bytes_total })) => {
                Phase::Copying { bytes_done, bytes_total }
            }
        };
        let last = last.map(|last| match last {
            Last::Compacted(wire::Compacted { bytes_before, bytes_after }) => {
                Outcome::Compacted { bytes_before, bytes_after }
            }
            Last::Wiped(_) => Outcome::Wiped,
            Last::Failure(why) => Outcome::Failed(why),
        });
        Self { file_bytes, reclaimable_bytes, phase, completed, failed, last, unwiped_s }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_phase_and_outcome_survives_the_wire() {
        for (phase, last) in [
            (Phase::Idle, Some(Outcome::Compacted { bytes_before: 7, bytes_after: 8 })),
            (Phase::Waiting, None),
            (Phase::Copying { bytes_done: 5, bytes_total: 6 }, Some(Outcome::Failed("no room".into()))),
        ] {
            let sent =
                Compaction { file_bytes: 1, reclaimable_bytes: 2, phase, completed: 3, failed: 4, last, unwiped_s: 5 };
            assert_eq!(Compaction::from(wire::CompactionResponse::from(sent.clone())), sent);
        }
    }
}
