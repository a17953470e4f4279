//! Makes the calls of an export or an erasure over the connections between replicas.

use std::sync::Arc;

use cell_admin::users::{Leaders, UserStep};
use cell_api::op::{Request, UserOp};
use cell_protocol::{ErrorCode, Failure};
use cell_types::UserId;
use futures_util::future::try_join_all;
use serde::de::DeserializeOwned;

use crate::cluster::rpc::Router;

pub(super) struct Cluster(pub(super) Arc<Router>);

impl Leaders for Cluster {
    type Error = Failure;

    fn malformed(what: &'static str, error: serde_json::Error) -> Failure {
        Failure::new(ErrorCode::Unavailable, format!("{what} from another replica is malformed: {error}"))
    }

    async fn steps<T: DeserializeOwned>(&mut self, user: &UserId, steps: Vec<UserStep>) -> Result<Vec<T>, Failure> {
        let call = |step: UserStep| self.0.call(step.placement(user), Request::User(user.clone(), UserOp::Step(step)));
        try_join_all(steps.into_iter().map(call).collect::<Vec<_>>()).await?.iter().map(|json| json.parse()).collect()
    }
}

#[cfg(test)]
mod tests {
    use cell_admin::users::*;
    use cell_types::{Audience, ConversationId, Cseq, Eseq, PlacementKey, Timestamp};

    use super::*;

    /// An existing line of `golden.txt` never changes.
    #[test]
    fn steps_and_their_responses_match_their_golden_vectors() {
        let (alice, bob): (UserId, UserId) = ("alice".parse().unwrap(), "bob".parse().unwrap());
        let conversation = ConversationId::direct(&alice, &bob);
        let (of, incarnation, eseq, cseq, at) =
            (conversation, 1, Eseq::new(2), Cseq::new(3), Timestamp::from_millis(4));
        let steps = [
            UserStep::Revoke,
            UserStep::Describe { after: Some(of) },
            UserStep::Undelivered { from: PlacementKey::new(5) },
            UserStep::Messages { of, after: Some(6) },
            UserStep::Members { of, after: None },
            UserStep::EraseConversation { of, after: cseq },
            UserStep::Forget { conversation, incarnation, eseq, cseq },
            UserStep::EraseUser,
        ];
        let ops = steps.map(UserOp::Step).into_iter().chain([UserOp::Profiles { others: vec![bob.clone()] }]);
        let hex = |op| data_encoding::HEXLOWER.encode(&postcard::to_vec(&op).unwrap());
        let mut lines: Vec<_> = ops.map(hex).collect();

        let with = Counterpart::User(bob);
        let known = UserConversation {
            conversation,
            with,
            head: cseq,
            read: cseq,
            blocked: true,
            mute_until: at,
            archived: true,
            marked: false,
            notify: cell_types::Notify::All,
        };
        let person = UserDetails {
            devices: vec![("phone".parse().unwrap(), at)],
            shown_to: Audience::Contacts,
            profile: Some("{}".into()),
            banned_until: Some(Timestamp::MAX),
            conversations: vec![known],
            next: Some(of),
        };
        let rest = Remainder::Nothing(ErasedConversation { conversation, incarnation, eseq, cseq });
        let responses = [
            serde_json::to_string(&person),
            serde_json::to_string(&Undelivered { conversations: vec![of], next: Some(PlacementKey::new(5)) }),
            serde_json::to_string(&Page { frame: "{}".into(), next: Some(6) }),
            serde_json::to_string(&ErasedPart { messages: 7, reactions: 8, rest }),
            serde_json::to_string(&[BackupNote::Stored, BackupNote::Missing("why".into())]),
        ];
        lines.extend(responses.map(Result::unwrap));
        let expected: Vec<_> = include_str!("golden.txt").lines().collect();
        assert!(lines == expected, "peer frames changed:\n{}", lines.join("\n"));
    }
}
