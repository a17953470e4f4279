//! Tests that apply to every provider: a push takes bounded time, and one that cannot start reports why.

use std::time::Duration;

use cell_push::{Notification, Outcome, Provider, Text};
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::time::Instant;

use crate::keys;
use crate::server::{Answer, Server};
use crate::web_push;
use crate::world::{Kind, World, kind};

fn webhook(url: &str) -> World {
    World::new(json!({"webhook": {"url": url, "secret": "a long and random text"}}))
}

#[tokio::test]
async fn a_provider_that_never_answers_is_given_up_after_10_seconds() {
    let server = Server::start().await;
    server.next(Answer::never());
    let world = webhook(&server.url);

    let started = Instant::now();
    let Outcome::Later { after: None, why } = world.push(Provider::Webhook, "").await else {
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
    let world = World::new(json!({}));
    for provider in Provider::ALL {
        assert!(!world.pusher.supports(provider));
    }
    assert_eq!(world.pusher.web_push_public_key(), None);
    let later = Outcome::Later { after: None, why: "the push provider fcm is not configured".into() };
    assert_eq!(world.push(Provider::Fcm, "token").await, later);
}

#[tokio::test]
async fn whatever_a_notification_holds_it_is_sent() {
    let server = Server::start().await;
    let (pem, _) = keys::elliptic();
    let world = World::new(json!({
        "apns": {"key": pem, "keyId": "k", "teamId": "t", "topic": "a", "baseUrl": server.url},
        "webPush": {"privateKey": pem, "subject": "mailto:a@example.org", "allowedHosts": ["127.0.0.1"]},
        "webhook": {"url": server.url, "secret": "a long and random text"},
    }));
    let browser = web_push::subscription(&server.url, &p256::SecretKey::from_slice(&[9; 32]).unwrap());
    let long = "\u{1f980}\r\n\0".repeat(600);
    for (after_s, text) in [(0, ""), (100 * 365 * 24 * 3600, "\r\n\0"), (0, &long)] {
        world.set_clock(after_s);
        let notification = Notification {
            id: text.into(),
            user: text.into(),
            conversation: text.into(),
            text: Some(Text { title: text.into(), body: text.into() }),
            origin: None,
            unread: u32::MAX,
            ttl: Duration::MAX,
        };
        for (provider, token) in [(Provider::Apns, "00"), (Provider::WebPush, &browser), (Provider::Webhook, text)] {
            let token = &token[..token.floor_char_boundary(4096)];
            assert_eq!(world.tell(provider, token, &notification).await, Outcome::Delivered, "{provider}");
        }
    }
}
