//! The text of streamed messages, which only their conversation's leader holds until the final edit.

use cell_raft::runtime::spawn;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::Rejection;
use cell_core::record::{Actor, Change, EndStream};
use cell_protocol::limits::BODY_LEN_MAX;
use cell_protocol::{ErrorCode, Failure, Transient, append_delta};
use cell_types::{Body, ConversationId, Cseq};
use serde_json::value::{RawValue, to_raw_value};
use tokio::time::{Instant, sleep};

use super::executor::Executor;
use super::leader::Leader;
use super::refusal::{refusal, too_fast};
use super::relay::Relay;
use crate::common::workers::{Worker, Workers};

/// A stream that gets no piece for this long ends by itself.
const SILENCE_MAX: Duration = Duration::from_secs(300);

/// The interval at which sessions that have connected meanwhile get the text so far.
const PERIOD: Duration = Duration::from_secs(1);

/// In every so many periods, the leader looks for streams of which it has got no piece.
const SEARCH_PERIODS: u64 = 5;

/// The most streams whose text a leader holds.
const STREAMS_MAX: usize = 4_096;

/// The most text in all of them. With its copies for sessions, it takes about four times as much memory.
const TEXT_LEN_MAX: usize = 32 << 20;

type Key = (ConversationId, Cseq);

pub(crate) struct Streams {
    leader: Arc<Leader>,
    executor: Arc<Executor>,
    relay: Arc<Relay>,
    texts: Mutex<Texts>,
}

#[derive(Default)]
struct Texts {
    streams: BTreeMap<Key, Stream>,
    /// The length of all texts.
    len: usize,
}

struct Stream {
    text: String,
    ends_at: Instant,
}

impl Stream {
    fn new() -> Self {
        Self { text: String::new(), ends_at: Instant::now() + SILENCE_MAX }
    }
}

impl Texts {
    /// Returns the whole text.
    fn append(&mut self, key: Key, at: usize, piece: &str) -> Result<String, Failure> {
        let all = &mut self.streams;
        if all.len() >= STREAMS_MAX && !all.contains_key(&key) {
            return Err(too_fast(1_000, "this cell has too many open streams; retry later"));
        }
        if self.len + piece.len() > TEXT_LEN_MAX {
            return Err(too_fast(1_000, "this cell holds too much text of open streams; retry later"));
        }
        let stream = all.entry(key).or_insert_with(Stream::new);
        if at <= stream.text.len() && at + piece.len() > BODY_LEN_MAX {
            return Err(Failure::new(ErrorCode::TooLarge, format!("a streamed text has at most {BODY_LEN_MAX} bytes")));
        }
        let len_before = stream.text.len();
        append_delta(&mut stream.text, at, piece).map_err(|expected| Failure {
            head: Some(Cseq::new(expected as u64)),
            ..Failure::new(ErrorCode::Conflict, format!("`at` must be {expected}; send the text again from there"))
        })?;
        stream.ends_at = Instant::now() + SILENCE_MAX;
        self.len += stream.text.len() - len_before;
        Ok(stream.text.clone())
    }

    fn remove(&mut self, key: Key) {
        self.len -= self.streams.remove(&key).map_or(0, |stream| stream.text.len());
    }
}

impl Streams {
    pub(super) fn start(
        leader: Arc<Leader>,
        executor: Arc<Executor>,
        relay: Arc<Relay>,
        workers: &Workers,
    ) -> Arc<Self> {
        let streams = Arc::new(Self { leader, executor, relay, texts: Mutex::default() });
        let maintain = Worker::for_term("streams", &streams, |streams, _| streams.maintain());
        workers.add(maintain.cleaned_up_by(&streams, |streams| *streams.lock() = Texts::default()));
        streams
    }

    fn lock(&self) -> MutexGuard<'_, Texts> {
        self.texts.lock().expect("no panic happens under this lock")
    }

    /// Returns the length of the text so far.
    pub(crate) async fn send_delta(&self, (id, cseq): Key, at: usize, text: String) -> Result<usize, Failure> {
        self.leader.check_caught_up()?;
        let (_, members) = self.leader.cold.query(|state| state.stream(id, cseq)).await?.map_err(refusal)?;
        let whole = self.lock().append((id, cseq), at, &text)?;
        let len = whole.len();
        self.relay
            .broadcast(
                id,
                members,
                Transient::Delta { cseq, at, text },
                Some(Transient::Delta { cseq, at: 0, text: whole }),
            )
            .await;
        Ok(len)
    }

    async fn maintain(self: Arc<Self>) {
        for period in (0..SEARCH_PERIODS).cycle() {
            sleep(PERIOD).await;
            if !self.leader.is_caught_up() {
                continue;
            }
            if period == 0 {
                for key in self.leader.replica.query(|state| state.open_streams(STREAMS_MAX)).unwrap_or_default() {
                    self.lock().streams.entry(key).or_insert_with(Stream::new);
                }
            }
            let keys: Vec<Key> = self.lock().streams.keys().copied().collect();
            keys.into_iter().for_each(|key| drop(spawn(self.clone().attend(key))));
        }
    }

    async fn attend(self: Arc<Self>, (id, cseq): Key) {
        let held = |stream: &Stream| (stream.text.clone(), stream.ends_at <= Instant::now());
        let Some((text, is_silent)) = self.lock().streams.get(&(id, cseq)).map(held) else { return };
        if text.is_empty() && !is_silent {
            return;
        }
        let body = match self.leader.cold.query(|state| state.stream(id, cseq)).await {
            Ok(Ok((_, members))) if !is_silent => {
                let position = Transient::Delta { cseq, at: text.len(), text: String::new() };
                return self.relay.broadcast(id, members, position, Some(Transient::Delta { cseq, at: 0, text })).await;
            }
            Ok(Ok((placeholder, _))) if !text.is_empty() => with_text(&placeholder, &text),
            Err(error) => return tracing::debug!(%error, "failed to read a streamed message; will retry"),
            Ok(Err(Rejection::NotOwner | Rejection::Conflict(_))) => {
                return self.lock().remove((id, cseq));
            }
            Ok(_) => None,
        };
        self.lock().remove((id, cseq));
        if let Err(error) = self.executor.run(Change::new(Actor::Backend(None), EndStream::new(id, cseq, body))).await {
            tracing::debug!(%error, "failed to end a stream; it ends with its placeholder later");
        }
    }
}

/// The placeholder with as much of the text as a body has room for: as its `text` if it is an object, or else in its place.
fn with_text(placeholder: &Body, mut text: &str) -> Option<Body> {
    let mut object: Option<BTreeMap<String, Box<RawValue>>> = serde_json::from_slice(placeholder.as_bytes()).ok();
    while !text.is_empty() {
        let mut json = to_raw_value(text).expect("text is JSON");
        if let Some(object) = &mut object {
            object.insert("text".to_owned(), json);
            json = to_raw_value(object).expect("an object is JSON");
        }
        match json.get().len().saturating_sub(BODY_LEN_MAX) {
            0 => return Some(Body::copy_checked(json.get().as_bytes())),
            // An escaped byte takes up to six.
            excess => text = &text[..text.floor_char_boundary(text.len().saturating_sub(excess.div_ceil(6)))],
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_stream_keeps_the_other_fields_of_its_placeholder() {
        let finished =
            |placeholder: &str, text: &str| with_text(&Body::copy_checked(placeholder.as_bytes()), text).unwrap();
        assert_eq!(finished(r#"{"model":1.50,"text":"…"}"#, "a\nb").as_bytes(), br#"{"model":1.50,"text":"a\nb"}"#);
        assert_eq!(finished(r#""…""#, "a").as_bytes(), br#""a""#);
        assert!((BODY_LEN_MAX - 8..=BODY_LEN_MAX).contains(&finished("{}", &"é\n".repeat(21_000)).as_bytes().len()));
    }
}
