//! Tests of Web Push: encryption, sender authentication, and the outcome of each status.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cell_outbound::Proxies;
use cell_push::Provider::WebPush;
use cell_push::{Address, AddressError, Notification, Outcome, Text};
use jsonwebtoken::Algorithm;
use p256::elliptic_curve::sec1::ToSec1Point;
use p256::{PublicKey, SecretKey, ecdh};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, START, hello, kind, without_text};
use crate::keys;
use crate::server::{RecordedRequest, Reply, Server};

const AUTH: [u8; 16] = *b"sixteen secrets.";

/// A browser that has subscribed at a push service on loopback.
struct Browser {
    service: Server,
    key: SecretKey,
    fixture: Fixture,
}

impl Browser {
    async fn start() -> Self {
        let fixture = Fixture::new(json!({"webPush": {
            "privateKey": URL_SAFE_NO_PAD.encode([7; 32]),
            "subject": "mailto:push@example.org",
            "allowedHosts": ["127.0.0.1"],
        }}));
        Self { service: Server::start().await, key: SecretKey::from_slice(&[9; 32]).unwrap(), fixture }
    }

    fn subscription(&self) -> String {
        subscription(&format!("{}/push/JzLQ3raZ", self.service.url), &self.key)
    }

    async fn push(&self) -> Outcome {
        self.fixture.push(WebPush, &self.subscription()).await
    }

    async fn deliver(&self, notification: &Notification) -> RecordedRequest {
        assert_eq!(
            self.fixture.push_notification(WebPush, &self.subscription(), notification).await,
            Outcome::Delivered
        );
        self.service.take_request()
    }

    /// Decrypts as RFC 8291 and RFC 8188 specify. HKDF is implemented by hand, independently of the sender's library.
    fn read(&self, message: &[u8]) -> Value {
        let (salt, rest) = message.split_at(16);
        let (record_len_max, rest) = rest.split_at(4);
        assert_eq!(record_len_max, 4096_u32.to_be_bytes());
        let (sender, record) = rest[1..].split_at(rest[0].into());

        let sender_key = PublicKey::from_sec1_bytes(sender).unwrap();
        let shared = ecdh::diffie_hellman(self.key.to_nonzero_scalar(), sender_key.as_affine());
        let ours = self.key.public_key().to_sec1_point(false);
        let both = hmac_sha256(&AUTH, &[shared.raw_secret_bytes()]);
        let secret = hmac_sha256(&both, &[b"WebPush: info\0", ours.as_bytes(), sender, &[1]]);
        let record_keys = hmac_sha256(salt, &[&secret]);
        let key = hmac_sha256(&record_keys, &[b"Content-Encoding: aes128gcm\0", &[1]]);
        let nonce = hmac_sha256(&record_keys, &[b"Content-Encoding: nonce\0", &[1]]);

        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key[..16]).unwrap());
        let nonce = Nonce::try_assume_unique_for_key(&nonce[..12]).unwrap();
        let mut record = record.to_vec();
        let plain = key.open_in_place(nonce, Aad::empty(), &mut record).unwrap();
        let (last, text) = plain.split_last().unwrap();
        assert_eq!(*last, 2, "the mark of the last record");
        serde_json::from_slice(text).unwrap()
    }
}

pub(crate) fn subscription(endpoint: &str, key: &SecretKey) -> String {
    let key = URL_SAFE_NO_PAD.encode(key.public_key().to_sec1_point(false));
    let keys = json!({"p256dh": key, "auth": URL_SAFE_NO_PAD.encode(AUTH)});
    json!({"endpoint": endpoint, "expirationTime": null, "keys": keys}).to_string()
}

fn hmac_sha256(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &parts.concat()).as_ref().to_vec()
}

#[tokio::test]
async fn only_the_browser_can_read_a_message() {
    let browser = Browser::start().await;
    let request = browser.deliver(&hello()).await;

    assert_eq!(request.path, "/push/JzLQ3raZ");
    assert_eq!(request.header("content-encoding"), "aes128gcm");
    assert_eq!(request.header("ttl"), "3600");
    assert_eq!(request.header("urgency"), "high");
    assert!(!request.body.windows(5).any(|bytes| bytes == b"hello"));
    assert_eq!(
        browser.read(&request.body),
        json!({
            "id": "0191d3a0-1111-7000-8000-000000000001",
            "user": "alice",
            "conversation": "c1",
            "unread": 3,
            "text": {"title": "Bob", "body": "hello"},
        })
    );
    let again = browser.deliver(&hello()).await;
    assert_ne!(request.body, again.body, "each message has keys of its own");

    let request = browser.deliver(&without_text()).await;
    assert_eq!(browser.read(&request.body)["text"], Value::Null);
}

#[tokio::test]
async fn a_long_text_is_truncated_to_the_size_that_every_push_service_accepts() {
    let browser = Browser::start().await;
    let text = Some(Text { title: "Bob".into(), body: "é".repeat(5000) });
    let request = browser.deliver(&Notification { text, ..hello() }).await;
    assert!((4094..=4096).contains(&request.body.len()), "{} bytes", request.body.len());
    assert!(browser.read(&request.body)["text"]["body"].as_str().unwrap().ends_with("é…"));
}

#[tokio::test]
async fn the_sender_authenticates_with_the_key_that_the_browser_subscribed_with() {
    let browser = Browser::start().await;
    let request = browser.deliver(&hello()).await;

    let public_key = browser.fixture.pusher.web_push_public_key().unwrap();
    let (token, key) = request.header("authorization").strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap();
    assert_eq!(key, public_key);
    let key = keys::elliptic_public(&URL_SAFE_NO_PAD.decode(key).unwrap());
    let (_, claims) = keys::verified(token, Algorithm::ES256, &key);
    assert_eq!(claims, json!({"aud": browser.service.url, "exp": START + 12 * 3600, "sub": "mailto:push@example.org"}));
}

#[tokio::test]
async fn messages_are_not_collapsible_and_share_one_token() {
    let browser = Browser::start().await;
    let first = browser.deliver(&hello()).await;
    assert!(!first.headers.contains_key("topic"));
    browser.fixture.set_clock(3600);
    assert_eq!(browser.deliver(&hello()).await.header("authorization"), first.header("authorization"));
}

#[tokio::test]
async fn a_browser_gets_no_badge_update() {
    let browser = Browser::start().await;
    assert_eq!(browser.fixture.badge(WebPush, &browser.subscription()).await, None);
    assert!(browser.service.take_requests().is_empty());
}

fn default_settings() -> Value {
    json!({"webPush": {"privateKey": URL_SAFE_NO_PAD.encode([7; 32]), "subject": "mailto:push@example.org"}})
}

#[test]
fn by_default_only_the_browsers_push_services_can_be_registered() {
    let (fixture, key) = (Fixture::new(default_settings()), SecretKey::from_slice(&[9; 32]).unwrap());
    let is_accepted = |host: &str| {
        let address = Address::parse(WebPush, &subscription(&format!("https://{host}/x"), &key)).unwrap();
        fixture.pusher.accepts(&address).is_ok()
    };
    for host in ["fcm.googleapis.com", "jmt17.google.com", "wns2-par02p.notify.windows.com", "web.push.apple.com"] {
        assert!(is_accepted(host), "{host}");
    }
    for host in ["sites.google.com", "10.0.0.1", "kubernetes.default.svc"] {
        assert!(!is_accepted(host), "{host}");
    }
}

#[tokio::test]
async fn a_proxy_is_asked_only_for_allowed_hosts() {
    let (proxy, key) = (Server::start().await, SecretKey::from_slice(&[9; 32]).unwrap());
    let mut settings = default_settings();
    settings["webPush"]["allowedHosts"] = json!(["allowed.test"]);
    let proxies = Proxies::from_variables(|name| (name == "HTTPS_PROXY").then(|| proxy.url.clone()));
    let fixture = Fixture::with_proxies(settings, proxies);
    assert_eq!(kind(&fixture.push(WebPush, &subscription("https://internal.test/", &key)).await), Kind::Refused);
    assert!(proxy.take_requests().is_empty());

    proxy.enqueue(Reply::new(502, ""));
    assert_eq!(kind(&fixture.push(WebPush, &subscription("https://allowed.test/", &key)).await), Kind::Later(None));
    assert_eq!(proxy.take_request().header("host"), "allowed.test:443");
}

#[tokio::test]
async fn each_status_of_a_push_service_has_its_outcome() {
    let browser = Browser::start().await;
    for (reply, expected) in [
        (Reply::new(201, ""), Kind::Delivered),
        (Reply::new(202, ""), Kind::Delivered),
        (Reply::new(404, ""), Kind::Gone),
        (Reply::new(410, "push subscription has unsubscribed or expired."), Kind::Gone),
        (Reply::new(400, "bad request"), Kind::Refused),
        (Reply::new(403, "the key in the authorization header is not the subscription's"), Kind::Refused),
        (Reply::new(406, "").with("retry-after", 30), Kind::Later(Some(30))),
        (Reply::new(413, ""), Kind::Refused),
        (Reply::new(429, "").with("retry-after", 120), Kind::Later(Some(120))),
        (Reply::new(429, ""), Kind::Later(None)),
        (Reply::new(503, "").with("retry-after", "Tue, 14 Nov 2023 22:14:20 GMT"), Kind::Later(Some(60))),
    ] {
        browser.service.enqueue(reply);
        let outcome = browser.push().await;
        assert_eq!(kind(&outcome), expected, "{outcome:?}");
    }
}

#[tokio::test]
async fn a_subscription_cannot_lead_to_a_host_that_is_not_allowed() {
    let browser = Browser::start().await;
    let elsewhere = browser.service.url.replace("127.0.0.1", "localhost");
    let address = Address::parse(WebPush, &subscription(&elsewhere, &browser.key)).unwrap();
    assert!(matches!(browser.fixture.pusher.accepts(&address), Err(AddressError::ForeignHost(_))));
    assert_eq!(kind(&browser.fixture.pusher.push(&address, &hello(), browser.fixture.now()).await), Kind::Refused);
    let plain = Address::parse(WebPush, &subscription("http://10.0.0.1/", &browser.key));
    assert_eq!(plain, Err(AddressError::Endpoint));

    // An allowed service cannot redirect a push either.
    browser.service.enqueue(Reply::new(307, "").with("location", format!("{}/other", browser.service.url)));
    assert_eq!(kind(&browser.push().await), Kind::Refused);
    assert_eq!(browser.service.take_request().path, "/push/JzLQ3raZ");
}
