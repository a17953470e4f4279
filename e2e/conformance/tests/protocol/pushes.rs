//! `push.reg`: the devices of offline users are notified through a provider, which here is a custom webhook.

mod hubs;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::RETRY_AFTER;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use e2e_conformance::{Fixture, Session};
use e2e_kit::{LocalCluster, Options, await_condition};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

/// The check after four seconds, a failover, and a retry delay.
const NOTIFIED_WITHIN: Duration = Duration::from_secs(40);

/// Long enough for a push that should not come.
const NOT_NOTIFIED_FOR: Duration = Duration::from_secs(7);

/// A token that the provider throttles for a day.
const THROTTLED: &str = "throttled";

/// A test provider: the requests that it received, and whether it is down.
#[derive(Clone, Default)]
struct Hook {
    received: Arc<Mutex<Vec<Value>>>,
    is_down: Arc<AtomicBool>,
}

impl Hook {
    async fn start(self) -> anyhow::Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/hook", listener.local_addr()?);
        let router = Router::new().route("/hook", post(receive)).with_state(self);
        tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                eprintln!("the webhook has ended: {error}");
            }
        });
        Ok(url)
    }

    /// Options for a cluster that pushes to this hook. The settings file is written to `folder`.
    async fn options(&self, folder: &Path) -> anyhow::Result<Options> {
        let settings = folder.join("push.json");
        let webhook = json!({"webhook": {"url": self.clone().start().await?, "secret": "a long and random text"}});
        std::fs::write(&settings, webhook.to_string())?;
        Ok(Options {
            arguments: vec!["--push".to_owned(), settings.to_string_lossy().into_owned()],
            ..Options::default()
        })
    }

    /// The notifications that this device has received.
    fn pushes_to(&self, token: &str) -> Vec<Value> {
        let received = self.received.lock().expect("no panic happens under this lock");
        received.iter().filter(|push| push["token"] == token).cloned().collect()
    }

    async fn wait_pushes(&self, token: &str, count: usize) -> anyhow::Result<Vec<Value>> {
        await_condition(&format!("{token} is told"), NOTIFIED_WITHIN, async || {
            let pushed = self.pushes_to(token);
            if pushed.len() == count { Ok(pushed) } else { Err(format!("told {pushed:?}")) }
        })
        .await
    }
}

async fn receive(State(hook): State<Hook>, Json(push): Json<Value>) -> Response {
    if hook.is_down.load(Ordering::Relaxed) {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }
    let is_throttled = push["token"] == THROTTLED;
    hook.received.lock().expect("no panic happens under this lock").push(push);
    if is_throttled {
        (StatusCode::TOO_MANY_REQUESTS, [(RETRY_AFTER, "86400")]).into_response()
    } else {
        ().into_response()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn an_idle_tab_does_not_silence_the_phone_and_reading_there_lowers_its_badge() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let options = hook.options(folder.path()).await?;
    let settings = folder.path().join("push.json");
    let mut with_badges: Value = serde_json::from_slice(&std::fs::read(&settings)?)?;
    with_badges["webhook"]["badges"] = true.into();
    std::fs::write(&settings, with_badges.to_string())?;
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..options }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    register_phone(&fixture, "bob", true).await?;
    let mut laptop = fixture.open("bob", "laptop", 0).await?;

    fixture.open("alice", "phone", 0).await?.send_to("bob", "call me").await?;
    let event = laptop.event_of("msg").await?;
    laptop.ack(event["u"].as_u64().context("a number")?).await?;
    assert_eq!(hook.wait_pushes("bob's phone", 1).await?[0]["unread"], 1);
    laptop.request(json!({"t": "read", "conv": event["conv"], "upto": 1})).await?;
    let badge = hook.wait_pushes("bob's phone", 2).await?.remove(1);
    assert_eq!((&badge["type"], &badge["unread"]), (&"badge".into(), &0.into()), "{badge}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offline_user_is_notified_once_despite_failures() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let mut cluster = LocalCluster::start(hook.options(folder.path()).await?).await?;
    let fixture = Fixture::of(&mut cluster).await?;

    let mut alice = fixture.open("alice", "phone", 0).await?;
    register_phone(&fixture, "bob", true).await?;
    register_phone(&fixture, "carl", false).await?;
    let mut laptop = fixture.open("carl", "laptop", 1).await?;
    let sent = alice.send_to("bob", "hello").await?;
    alice.send_to("bob", json!({"text": "are you there?"})).await?;
    alice.send_to("carl", "hello").await?;
    let event = laptop.event_of("msg").await?;
    laptop.ack(event["u"].as_u64().context("a number")?).await?;
    laptop.request(json!({"t": "read", "conv": event["conv"], "upto": 1})).await?;
    let pushed = hook.wait_pushes("bob's phone", 1).await?.remove(0);
    let expected = json!({"title": "alice", "body": "are you there?"});
    assert_eq!((&pushed["text"], &pushed["unread"], &pushed["conversation"]), (&expected, &2.into(), &sent["conv"]));
    sleep(NOT_NOTIFIED_FOR).await;
    assert_eq!(
        (hook.pushes_to("bob's phone").len(), hook.pushes_to("carl's phone").len()),
        (1, 0),
        "carl has read it on his laptop"
    );

    // A notification that the provider refuses survives the exit of the leader that attempted it.
    hook.is_down.store(true, Ordering::Relaxed);
    drop(laptop);
    alice.send_to("carl", "are you there?").await?;
    sleep(NOT_NOTIFIED_FOR).await;
    let leader = cluster.status().await?.leader().context("there is a leader")?.name.clone();
    cluster.terminate(&leader).await?;
    hook.is_down.store(false, Ordering::Relaxed);
    let pushed = hook.wait_pushes("carl's phone", 1).await?.remove(0);
    assert_eq!(
        (&pushed["text"], &pushed["user"]),
        (&Value::Null, &"carl".into()),
        "his provider is to know no content"
    );
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn pending_notifications_are_sent_by_the_new_home_cell() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..hook.options(folder.path()).await? }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    // Enough users that both halves of the key space have some.
    let users: Vec<_> = (0..12).map(|number| format!("user{number}")).collect();
    let mut alice = fixture.open("alice", "phone", 0).await?;
    hook.is_down.store(true, Ordering::Relaxed);
    for user in &users {
        register_phone(&fixture, user, true).await?;
        alice.send_to(user, "hello").await?;
    }
    cluster.scale(2).await?;
    hook.is_down.store(false, Ordering::Relaxed);
    for user in &users {
        hook.wait_pushes(&format!("{user}'s phone"), 1).await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_retry_delay_blocks_neither_a_push_after_an_ack_nor_one_to_a_new_token() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..hook.options(folder.path()).await? }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    let (mut alice, mut phone) = (fixture.open("alice", "phone", 0).await?, fixture.open("bob", "phone", 0).await?);
    let register = |token| json!({"t": "push.reg", "provider": "webhook", "token": token});
    assert_eq!(phone.request(register(THROTTLED)).await?["t"], "ok");
    alice.send_to("bob", "hello").await?;
    hook.wait_pushes(THROTTLED, 1).await?;
    cluster.wait_logged("abandoned a push notification").await?;

    let event = phone.event_of("msg").await?;
    phone.ack(event["u"].as_u64().context("a number")?).await?;
    alice.event_of("dlvd").await?;
    alice.send_to("bob", "and now?").await?;
    hook.wait_pushes(THROTTLED, 2).await?;

    assert_eq!(phone.request(register("new")).await?["t"], "ok");
    hook.wait_pushes("new", 1).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_user_who_keeps_acking_is_not_notified_until_they_stop() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..hook.options(folder.path()).await? }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    register_phone(&fixture, "bob", true).await?;
    let (mut alice, mut laptop) = (fixture.open("alice", "phone", 0).await?, fixture.open("bob", "laptop", 0).await?);
    let (began, mut before) = (Instant::now(), 0);
    while began.elapsed() < NOT_NOTIFIED_FOR {
        // At every moment one message has no ack yet.
        alice.send_to("bob", "and then").await?;
        let newest = laptop.event_of("msg").await?["u"].as_u64().context("a number")?;
        laptop.ack(std::mem::replace(&mut before, newest)).await?;
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(hook.pushes_to("bob's phone"), Vec::<Value>::new());
    hook.wait_pushes("bob's phone", 1).await?;
    cluster.finish().await
}

/// Registers the user's phone for notifications, and disconnects it.
async fn register_phone(fixture: &Fixture, user: &str, text: bool) -> anyhow::Result<()> {
    let mut phone: Session = fixture.open(user, "phone", 0).await?;
    let register =
        |provider: &str, token: String| json!({"t": "push.reg", "provider": provider, "token": token, "text": text});
    assert_eq!(phone.request(register("pigeon", String::new())).await?["code"], 400);
    let response = phone.request(register("webhook", format!("{user}'s phone"))).await?;
    anyhow::ensure!(response["t"] == "ok", "a registration was answered {response}");
    Ok(())
}
