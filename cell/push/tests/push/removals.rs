//! The removal of a registration is logged with the provider's reason.

use std::io::Write;
use std::sync::{Arc, Mutex};

use cell_push::{Outcome, Provider};
use serde_json::{Value, json};

use crate::fixture::Fixture;
use crate::keys;
use crate::server::{Reply, Server};

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn a_removal_is_logged_with_the_user_and_the_reason_but_not_the_token() {
    // Global, because a thread's own subscriber can miss events that other tests reach first.
    let log = Log::default();
    let writer = log.clone();
    tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).init();

    let server = Server::start().await;
    let mut account: Value = serde_json::from_str(include_str!("service-account.json")).unwrap();
    account["token_uri"] = json!(server.url);
    let fixture = Fixture::new(json!({
        "apns": {"key": keys::elliptic().0, "keyId": "k", "teamId": "t", "topic": "a", "baseUrl": server.url},
        "fcm": {"serviceAccount": account, "baseUrl": server.url},
    }));
    server.enqueue(Reply::new(410, json!({"reason": "Unregistered"})));
    server.enqueue(Reply::new(200, json!({"access_token": "ya29", "expires_in": 3599})));
    server.enqueue(Reply::new(404, json!({"error": {"details": [{"errorCode": "UNREGISTERED"}]}})));
    let notification = cell_push::Notification { user: "uninstaller".into(), ..crate::fixture::hello() };
    for provider in [Provider::Apns, Provider::Fcm] {
        assert_eq!(fixture.push_notification(provider, "00fc13ad", &notification).await, Outcome::Gone);
    }

    let text = String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
    let lines: Vec<_> = text.lines().filter(|line| line.contains("uninstaller")).collect();
    let [apns, fcm] = lines[..] else { panic!("{text}") };
    assert!(apns.contains("removing a push registration") && apns.contains("Unregistered"), "{apns}");
    assert!(fcm.contains("provider=fcm") && fcm.contains("UNREGISTERED"), "{fcm}");
    assert!(!text.contains("00fc13ad"), "{text}");
}
