//! What a home refuses or admits: copies of ranges, crowds of sessions, and old tokens.

use super::*;

#[test]
fn a_copy_mismatch_is_counted_even_if_its_source_gets_no_response() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap_with(Vec::new()).await;
        let (home, source): (_, CellName) = (&process.home, "c1".parse().unwrap());
        let (attempt, range, epoch, term) = (Attempt::new(1), KeyRange::ALL, Epoch::new(1), 1);
        let offer = OfferRange { source: source.clone(), attempt, range, epoch, term };
        let (digest, log_time) = (RangeDigest { rows: 1, sum: 7 }, home.leader.replica.time());
        let install = InstallRange { source, attempt, range, epoch, term, digest, log_time, load: 0 };
        let call = Call { commands: vec![Command::OfferRange(offer), Command::InstallRange(install)], is_urgent: true };

        let ((calling, incoming), (outgoing, answers)) = (mpsc::channel(1), mpsc::channel(1));
        calling.send(postcard::to_vec(&(call, Level::NEWEST, Some(1_u64))).unwrap().into()).await.unwrap();
        drop(answers);
        let admission = CopyAdmission { log_bytes_max: u64::MAX };
        let (from, connection) = ("c1-0".parse().unwrap(), Connection { outgoing, incoming });
        calls::serve(home.leader.replica.clone(), Arc::default(), admission, home.clone(), from, connection).await;
        assert_eq!(home.leader.meters.copy_mismatches(), 1);
    });
}

#[test]
fn a_range_from_a_cell_at_a_higher_level_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap_with(Vec::new()).await;
        let home = &process.home;
        for (level, is_accepted) in [(Level::new(Level::NEWEST.get() + 1), false), (Level::INITIAL, true)] {
            let (source, attempt) = ("c1".parse().unwrap(), Attempt::new(1));
            let offer = OfferRange { source, attempt, range: KeyRange::ALL, epoch: Epoch::new(1), term: 1 };
            let call = Call { commands: vec![Command::OfferRange(offer)], is_urgent: true };
            let ((calling, incoming), (outgoing, mut answers)) = (mpsc::channel(1), mpsc::channel(1));
            calling.send(postcard::to_vec(&(call, level, Some(1_u64))).unwrap().into()).await.unwrap();
            drop(calling);
            let admission = CopyAdmission { log_bytes_max: u64::MAX };
            let (from, connection) = ("c1-0".parse().unwrap(), Connection { outgoing, incoming });
            calls::serve(home.leader.replica.clone(), Arc::default(), admission, home.clone(), from, connection).await;
            let answer = String::from_utf8_lossy(&answers.recv().await.unwrap()).into_owned();
            assert_eq!(answer.contains("needs_level"), !is_accepted, "{answer}");
            assert_eq!(home.leader.replica.read(|state| state.transfers().incoming.is_empty()), Some(!is_accepted));
        }
    });
}

#[test]
fn more_sessions_than_may_wait_for_a_read_all_open_at_once() {
    const SESSIONS: u64 = 17_000;
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        process.home.leader.replica.read_index().await.unwrap();
        (0..SESSIONS).for_each(|number| process.connect(SessionId(number), user(&format!("u{number}"))));
        for _ in 0..SESSIONS {
            let reply = process.replies.recv().await.unwrap();
            assert!(!matches!(reply, FromHome::RetryLater { .. }), "{reply:?}");
        }
        assert_eq!(process.home.stats().sessions as u64, SESSIONS);
    });
}

#[test]
fn a_write_with_a_token_from_before_an_erasure_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let replica = process.home.leader.replica.clone();
        let (now, level) = (replica.time(), cell_types::Level::NEWEST);
        replica.propose(Command::Activate(cell_core::record::Activate { level })).await.unwrap();
        let mut is_written = async |issued_at| {
            let (session, request) = (SessionId(1), RequestId(1));
            let (trace, command) = (
                TraceId(7, request),
                HomeCommand::Client(cell_protocol::Command::Block { user: user("bob"), on: true, mid: None }),
            );
            let command =
                ToHome::Command { session, trace, request, user: user("alice"), command, issued_at: Some(issued_at) };
            process.home.handle(LinkId(1), &process.sink, command);
            matches!(process.replies.recv().await, Some(FromHome::Response { result: Ok(_), .. }))
        };
        let old = now.minus(std::time::Duration::from_secs(1));
        assert!(is_written(old).await);
        replica
            .propose(Change::new(Actor::Administrator, cell_core::record::FenceUser::new(user("alice"), now)).into())
            .await
            .unwrap();
        assert!(!is_written(old).await && is_written(now).await);
    });
}
