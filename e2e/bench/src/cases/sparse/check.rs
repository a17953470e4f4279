//! Verifies that every acknowledged message has reached every member: once, in order and intact.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use cell_types::{Body, ConversationId, Cseq};
use e2e_load::net::Target;
use futures_util::{TryStreamExt, stream};

use super::device::{Log, Seen, open};

type Message = (Cseq, Option<Body>);
type Messages = BTreeMap<ConversationId, Vec<Message>>;

fn by_conversation<'a>(seen: impl Iterator<Item = &'a Seen>) -> Messages {
    let mut messages = Messages::new();
    seen.for_each(|seen| messages.entry(seen.conversation).or_default().push((seen.cseq, seen.body.clone())));
    messages
}

fn acknowledged(logs: &[Log]) -> Messages {
    let mut messages = by_conversation(logs.iter().flat_map(|log| &log.sent).map(|(_, seen)| seen));
    messages.values_mut().for_each(|list| list.sort_by_key(|(cseq, _)| *cseq));
    messages
}

pub(super) fn online(logs: &[Log]) -> anyhow::Result<()> {
    let acknowledged = acknowledged(logs);
    for log in logs {
        let expected = log.conversations.iter().filter_map(|(id, _)| Some((*id, acknowledged.get(id)?.clone())));
        let (expected, received) = (Messages::from_iter(expected), by_conversation(log.received.iter()));
        ensure!(received == expected, "{} received {received:?} instead of {expected:?}", log.user);
    }
    Ok(())
}

/// Connects as each recipient who was offline, and looks for the newest message in the snapshot.
pub(super) async fn offline(target: &Target, logs: &[Log]) -> anyhow::Result<()> {
    let (acknowledged, online) = (acknowledged(logs), BTreeSet::from_iter(logs.iter().map(|log| &log.user)));
    let mut waiting = BTreeMap::<_, Vec<_>>::new();
    for (id, with) in logs.iter().flat_map(|log| &log.conversations) {
        let newest = acknowledged.get(id).and_then(|messages| messages.last());
        if let Some((user, newest)) = with.as_ref().filter(|user| !online.contains(user)).zip(newest) {
            waiting.entry(user).or_default().push((*id, newest));
        }
    }
    let check = async |(user, expected): (_, Vec<(ConversationId, &Message)>)| {
        let (_, listed) = open(target, user).await?;
        for (id, newest) in expected {
            let last = listed.iter().find(|listed| listed.id == id).and_then(|listed| listed.last.last());
            let last = last.map(|message| (message.cseq, message.body.clone()));
            ensure!(last.as_ref() == Some(newest), "{user} has {last:?} in {id} instead of {newest:?}");
        }
        Ok(())
    };
    stream::iter(waiting.into_iter().map(Ok)).try_for_each_concurrent(super::CONNECTING_MAX, check).await
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[test]
    fn a_lost_repeated_reordered_or_changed_message_is_found() {
        let (alice, at) = ("alice".parse().unwrap(), Instant::now());
        let conversation = ConversationId::direct(&alice, &alice);
        let seen = |(cseq, body): (u64, &str)| Seen {
            conversation,
            cseq: Cseq::new(cseq),
            body: Some(Body::copy_checked(body.as_bytes())),
            at,
        };
        let (one, two) = ((1, "1"), (2, "2"));
        let is_right = |received: &[(u64, &str)]| {
            let (sent, received) =
                ([one, two].map(|sent| (at, seen(sent))).into(), received.iter().copied().map(seen).collect());
            online(&[Log { user: alice.clone(), conversations: vec![(conversation, None)], sent, received }]).is_ok()
        };
        assert!(is_right(&[one, two]));
        for wrong in [&[][..], &[one], &[one, two, two], &[two, one], &[one, (2, "3")]] {
            assert!(!is_right(wrong), "{wrong:?}");
        }
    }
}
