//! From the first frame to `live`.

use super::*;

fn open_of(fixture: &mut Fixture) -> Open {
    match &fixture.home_messages()[..] {
        [(to, ToHome::Open(open))] if *to == key("alice") => open.clone(),
        other => panic!("expected one Open at alice's home, got {other:?}"),
    }
}

#[test]
fn a_hello_asks_the_home_of_the_tokens_user() {
    let mut fixture = Fixture::connected();
    fixture.text(&hello(&valid_token(), None));
    let open = Open {
        kind: SubscriptionKind::Connection,
        session: ID,
        user: user("alice"),
        device: "phone".parse().unwrap(),
        hello_at: START,
        hello_nonce: 7,
        attempt: 1,
        from: OpenFrom::Nothing,
        unacked: Vec::new(),
        is_stream: false,
        issued_at: Timestamp::default(),
    };
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Open(open))]);
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.assert_open();
}

#[test]
fn a_hello_has_the_time_of_the_clock_whatever_came_before() {
    let mut environment = Fixture::connected().environment;
    for now_ms in [0, 0, 5_000, 0] {
        let mut fixture = Fixture { environment, now_ms, ..Fixture::connected() };
        fixture.text(&hello(&valid_token(), None));
        assert_eq!(open_of(&mut fixture).hello_at.as_millis(), START.as_millis() + now_ms, "other gateways compare it");
        environment = fixture.environment;
    }
}

#[test]
fn the_cursor_is_forwarded_and_an_unparsable_one_counts_as_foreign() {
    for (ep, expected) in [
        ("k3", OpenFrom::Cursor(cell_types::Cursor { ep: HistoryEpoch::new(3), useq: Useq::new(9) })),
        ("their own", OpenFrom::ForeignCursor),
    ] {
        let mut fixture = Fixture::connected();
        fixture.text(&hello(&valid_token(), Some((ep, 9))));
        assert_eq!(open_of(&mut fixture).from, expected);
    }
}

#[test]
fn a_fresh_session_gets_welcome_snapshot_replay_and_live_in_this_order() {
    let mut fixture = Fixture::opening();
    fixture.home(fresh(1, 10, 12));
    fixture.home(events([11]));
    assert_eq!(fixture.frames(), ["welcome fresh=new", "snap 10", "ev 11"]);
    fixture.home(events([12, 13]));
    assert_eq!(fixture.frames(), ["ev 12", "ev 13", "live 13"]);
    fixture.home(events([14]));
    assert_eq!(fixture.frames(), ["ev 14"]);
}

#[test]
fn a_fresh_session_whose_snapshot_is_the_head_is_live_at_once() {
    Fixture::live_at(0);
    Fixture::live_at(10);
}

#[test]
fn a_resumed_session_continues_after_its_cursor() {
    let mut fixture = Fixture::connected();
    fixture.text(&hello(&valid_token(), Some(("k1", 5))));
    fixture.home(resumed(1, 7));
    assert_eq!(fixture.frames(), ["welcome resumed"]);
    fixture.home(events([6, 7]));
    assert_eq!(fixture.frames(), ["ev 6", "ev 7", "live 7"]);
}

#[test]
fn a_resumed_session_that_misses_nothing_is_live_at_once() {
    let mut fixture = Fixture::connected();
    fixture.text(&hello(&valid_token(), Some(("k1", 5))));
    fixture.home(resumed(1, 5));
    assert_eq!(fixture.frames(), ["welcome resumed", "live 5"]);
}

#[test]
fn welcome_has_every_field_that_the_protocol_lists() {
    let mut fixture = Fixture::opening();
    fixture.home(fresh(1, 10, 12));
    let welcome = &fixture.raw_frames()[0];
    let rt = welcome["rt"].as_str().unwrap();
    assert_eq!(
        *welcome,
        json!({"t": "welcome", "v": 1, "user": "alice", "sess": "00000000000000070000000000000007", "rt": rt,
            "ep": "k1", "head": 12, "resumed": false, "why": "new", "hb_ms": 25000, "features": ["apps", "clear", "pins", "profiles", "rename", "reports", "search", "views"],
            "limits": {"frame": 131_072, "body": 65536, "inflight": 64, "window": 512}, "now": START.as_millis()})
    );
}

#[test]
fn the_resume_token_of_a_welcome_opens_the_next_connection_of_that_device_only() {
    let mut fixture = Fixture::opening();
    fixture.home(fresh(1, 0, 0));
    let rt = fixture.raw_frames()[0]["rt"].as_str().unwrap().to_owned();

    let mut next = Fixture::connected();
    next.text(&hello(&rt, None));
    assert_eq!(open_of(&mut next).user, user("alice"));

    let mut other = Fixture::connected();
    other.text(&hello(&rt, None).replace("phone", "laptop"));
    assert_eq!(other.frames(), ["err null token"]);
    assert_eq!(other.closed(), Some(CloseCode::TokenRefused));
}

#[test]
fn a_first_message_that_is_no_valid_hello_closes_with_its_code() {
    let token = valid_token();
    let bad_protocol = (vec!["err null bad_request"], CloseCode::BadProtocol);
    let no_hello = (vec![], CloseCode::NoHello);
    for (message, (frames, code)) in [
        ("", &bad_protocol),
        ("hello", &bad_protocol),
        ("[]", &bad_protocol),
        ("{\"t\":\"hello\"", &bad_protocol),
        ("{\"t\":\"hello\"}", &bad_protocol),
        (&hello(&token, None).replace("\"v\":1", "\"v\":\"1\""), &bad_protocol),
        (&hello(&token, None).replace("\"v\":1", "\"v\":2"), &bad_protocol),
        (&hello(&token, None).replace("phone", "my phone"), &bad_protocol),
        ("{}", &no_hello),
        ("{\"t\":\"ping\",\"id\":1}", &no_hello),
        ("{\"t\":\"ping\",\"id\":\"x\"}", &no_hello),
        ("{\"t\":\"watch\",\"id\":1}", &no_hello),
        ("{\"t\":\"ack\",\"u\":1}", &no_hello),
    ] {
        let mut fixture = Fixture::connected();
        fixture.text(message);
        assert_eq!(fixture.frames(), *frames, "{message}");
        assert_eq!(fixture.closed(), Some(*code), "{message}");
        assert_eq!(fixture.home_messages(), [], "{message}");
    }
}

#[test]
fn a_binary_first_message_is_bad_protocol() {
    let mut fixture = Fixture::connected();
    fixture.act(Session::binary);
    assert_eq!(fixture.frames(), ["err null bad_request"]);
    assert_eq!(fixture.closed(), Some(CloseCode::BadProtocol));
}

#[test]
fn an_expired_token_and_a_bad_one_have_different_verdicts() {
    let expired = jwt("alice", Timestamp::from_millis(1_000_000));
    for (token, code) in [
        (expired.as_str(), CloseCode::TokenExpired),
        (&expired[..expired.len() - 3], CloseCode::TokenRefused),
        ("nonsense", CloseCode::TokenRefused),
        ("", CloseCode::TokenRefused),
    ] {
        let mut fixture = Fixture::connected();
        fixture.text(&hello(token, None));
        assert_eq!(fixture.frames(), ["err null token"], "{token}");
        assert_eq!(fixture.closed(), Some(code), "{token}");
    }
}

#[test]
fn the_client_learns_which_claim_its_token_failed_on() {
    for (token, claim) in [(jwt("alice", Timestamp::from_millis(1_000_000)), "`exp`"), (jwt("", START), "`sub`")] {
        let mut fixture = Fixture::connected();
        fixture.text(&hello(&token, None));
        let error = fixture.raw_frames().remove(0);
        assert!(error["msg"].as_str().unwrap().contains(claim), "{error}");
    }
    let mut fixture = Fixture::live_at(5);
    fixture.home(FromHome::Revoked { session: ID });
    let error = fixture.raw_frames().remove(0);
    assert!(error["msg"].as_str().unwrap().starts_with("the token was revoked: without an `iat` claim"), "{error}");
}

#[test]
fn what_comes_with_the_hello_is_answered_after_the_welcome() {
    let mut fixture = Fixture::connected();
    fixture.text(&format!("{}\n{{\"t\":\"ping\",\"id\":1}}\n{}\nrubbish", hello(&valid_token(), None), send(2, "bob")));
    assert_eq!(fixture.requests(), [] as [u64; 0]);
    assert!(!fixture.session.wants_input(0), "the transport reads nothing more before the welcome");

    fixture.home(fresh(1, 3, 4));
    assert_eq!(fixture.frames(), ["welcome fresh=new", "snap 3", "pong 1", "err null bad_request"]);
    assert_eq!(fixture.requests(), [1], "commands may be sent before live");
    assert!(fixture.session.wants_input(0));
}

#[test]
fn a_second_hello_is_an_error_and_the_session_continues() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&hello(&valid_token(), None));
    assert_eq!(fixture.frames(), ["err null bad_request"]);
    fixture.assert_open();
}

#[test]
fn without_a_signing_key_there_is_no_welcome() {
    let mut fixture = Fixture::opening();
    fixture.environment = environment(Keyring::new());
    fixture.home(fresh(1, 0, 0));
    assert_eq!(fixture.frames(), ["err null unavailable"]);
    assert_eq!(fixture.closed(), Some(CloseCode::Overload));
}

#[test]
fn a_later_hello_of_the_device_a_trimmed_cursor_and_a_revoked_token_close_the_session() {
    for (message, code) in [
        (FromHome::Replaced { session: ID }, CloseCode::Replaced),
        (FromHome::Trimmed { session: ID }, CloseCode::CursorTrimmed),
        (FromHome::Revoked { session: ID }, CloseCode::TokenRefused),
    ] {
        let mut fixture = Fixture::live_at(5);
        fixture.home(message);
        assert_eq!(fixture.closed(), Some(code));
        assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Close { session: ID })]);
    }
}

#[test]
fn a_disconnect_is_reported_to_the_home_once() {
    let mut fixture = Fixture::live_at(5);
    fixture.act(Session::disconnected);
    fixture.act(Session::disconnected);
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Close { session: ID })]);
    assert_eq!(fixture.outputs.close, None);
}

#[test]
fn the_home_receives_the_first_tokens_issue_time_however_often_a_session_was_resumed() {
    let issued_at = START.minus(Duration::from_secs(60));
    let mut token = dated_jwt("alice", issued_at);
    for _ in 0..3 {
        let mut fixture = Fixture::connected();
        fixture.text(&hello(&token, None));
        assert_eq!(open_of(&mut fixture).issued_at, issued_at);
        fixture.home(fresh(1, 0, 0));
        token = fixture.raw_frames()[0]["rt"].as_str().unwrap().to_owned();
    }
}
