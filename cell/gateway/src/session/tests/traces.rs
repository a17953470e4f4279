//! The span of a command: one for all attempts, however the command ends.

use std::sync::Mutex;

use cell_protocol::Operation;

use super::*;
use crate::home::TraceId;
use crate::session::limits::COMMAND_TIMEOUT_MS;
use crate::traces::{CommandSpan, Tracer};

/// A tracer that also serves as its own span.
#[derive(Debug, Clone, Default)]
struct Recorder(Arc<Mutex<Vec<String>>>);

impl Tracer for Recorder {
    fn begin(&self, trace: TraceId, operation: Operation) -> Option<Box<dyn CommandSpan>> {
        self.0.lock().unwrap().push(format!("begin {} {trace}", operation.name()));
        Some(Box::new(self.clone()))
    }
}

impl CommandSpan for Recorder {
    fn end(self: Box<Self>, error: Option<ErrorCode>) {
        self.0.lock().unwrap().push(format!("end {error:?}"));
    }
}

/// A session that has sent one command to its home, and the trace ID in that command.
fn with_pending_command() -> (Fixture, Recorder, TraceId) {
    let (mut fixture, recorder) = (Fixture::live_at(0), Recorder::default());
    fixture.environment.tracer = Some(Arc::new(recorder.clone()));
    fixture.text(&history(1));
    let [(_, ToHome::Command { trace, .. })] = fixture.home_messages()[..] else { panic!("expected one command") };
    (fixture, recorder, trace)
}

#[test]
fn a_command_that_is_sent_again_has_one_span_which_ends_with_the_last_answer() {
    let (mut fixture, recorder, trace) = with_pending_command();

    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.advance(1_000);
    fixture.home(failed(1, ErrorCode::Denied, false));

    assert_eq!(*recorder.0.lock().unwrap(), [format!("begin hist {trace}"), "end Some(Denied)".to_owned()]);
}

#[test]
fn the_span_of_a_command_that_times_out_is_dropped() {
    let (mut fixture, recorder, trace) = with_pending_command();
    let with_span = Arc::strong_count(&recorder.0);

    fixture.advance(COMMAND_TIMEOUT_MS);

    assert_eq!(Arc::strong_count(&recorder.0), with_span - 1);
    assert_eq!(*recorder.0.lock().unwrap(), [format!("begin hist {trace}")]);
}
