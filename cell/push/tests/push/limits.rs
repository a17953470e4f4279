//! Tests that apply to every provider: a push takes bounded time, and one that cannot start reports why.

use std::time::Duration;

use cell_push::{Notification, Outcome, Provider, Text};
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::time::Instant;

use crate::fixture::{Fixture, Kind, kind};
use crate::keys;
use crate::server::{Reply, Server};
use crate::web_push;

fn webhook(url: &str) -> Fixture {
    Fixture::new(json!({"webhook": {"url": url, "secret": "a long and random text"}}))
}

#[tokio::test]
async fn a_provider_that_never_responds_times_out_after_10_seconds() {
    let server = Server::start().await;
    server.enqueue(Reply::never());
    let fixture = webhook(&server.url);

    let started = Instant::now();
    let Outcome::Later { after: None, why } = fixture.push(Provider::Webhook, "").await else {
        panic!("nobody answered")
    };
    assert_eq!(why, "no response within 10 s");
    assert_eq!(started.elapsed().as_secs(), 10);
}

#[tokio::test]
async fn a_provider_that_cannot_be_reached_is_tried_later() {
    // The port is bound, but not listening.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());

    let outcome = webhook(&url).push(Provider::Webhook, "").await;
    assert_eq!(kind(&outcome), Kind::Later(None));
    assert!(format!("{outcome:?}").contains("refused"), "{outcome:?}");
}

#[tokio::test]
async fn a_provider_without_settings_is_tried_again() {
    let fixture = Fixture::new(json!({}));
    for provider in Provider::ALL {
        assert!(!fixture.pusher.supports(provider));
    }
    assert_eq!(fixture.pusher.web_push_public_key(), None);
    let later = Outcome::Later { after: None, why: "the push provider fcm is not configured".into() };
    assert_eq!(fixture.push(Provider::Fcm, "token").await, later);
}

#[tokio::test]
async fn a_notification_with_any_content_is_sent() {
    let server = Server::start().await;
    let (pem, _) = keys::elliptic();
    let fixture = Fixture::new(json!({
        "apns": {"key": pem, "keyId": "k", "teamId": "t", "topic": "a", "baseUrl": server.url},
        "webPush": {"privateKey": pem, "subject": "mailto:a@example.org", "allowedHosts": ["127.0.0.1"]},
        "webhook": {"url": server.url, "secret": "a long and random text"},
    }));
    let browser = web_push::subscription(&server.url, &p256::SecretKey::from_slice(&[9; 32]).unwrap());
    let long = "\u{1f980}\r\n\0".repeat(600);
    for (after_s, text) in [(0, ""), (100 * 365 * 24 * 3600, "\r\n\0"), (0, &long)] {
        fixture.set_clock(after_s);
        let notification = Notification {
            id: text.into(),
            user: text.into(),
            conversation: text.into(),
            text: Some(Text { title: text.into(), body: text.into() }),
            origin: None,
            unread: u32::MAX,
            ttl: Duration::MAX,
            data: None,
            key: None,
        };
        for (provider, token) in [(Provider::Apns, "00"), (Provider::WebPush, &browser), (Provider::Webhook, text)] {
            let token = &token[..token.floor_char_boundary(4096)];
            assert_eq!(
                fixture.push_notification(provider, token, &notification).await,
                Outcome::Delivered,
                "{provider}"
            );
        }
    }
}
