//! Messages that expire.

use std::time::Duration;

use e2e_conformance::Fixture;
use e2e_conformance::session::{mid, to_user};
use serde_json::json;
use tokio::time::{sleep, timeout};

/// A timer of five seconds, and time for a busy machine.
const EXPIRY_LIMIT: Duration = Duration::from_secs(20);

pub(crate) async fn a_message_with_a_timer_expires_on_all_devices_of_both_users(
    fixture: Fixture,
) -> anyhow::Result<()> {
    let mut eve = fixture.open("evelyn", "phone", 0).await?;
    let mut sides = [fixture.open("evelyn", "laptop", 1).await?, fixture.open("ernest", "phone", 2).await?];
    let sent = eve.send_to("ernest", "this stays").await?;
    let timer = |ttl: u64| json!({"t": "timer", "conv": sent["conv"], "ttl_ms": ttl});
    assert_eq!(eve.request(timer(4_999)).await?["name"], "bad_request");
    assert_eq!(eve.request(timer(5_000)).await?["t"], "ok");
    let message = mid();
    let secret = eve.request(to_user("ernest", &message, "secret")).await?;
    let exp = secret["ts"].as_u64().unwrap_or_default() + 5_000;
    for side in &mut sides {
        let event = side.event_of("timer").await?;
        assert_eq!((&event["ttl_ms"], &event["by"]), (&json!(5_000), &json!("evelyn")));
        let shown = side.event_of("msg").await?;
        assert_eq!((&shown["body"], &shown["exp"]), (&json!("secret"), &json!(exp)));
    }
    let [_, ernest] = &mut sides;
    let page = json!({"t": "hist", "conv": sent["conv"]});
    timeout(EXPIRY_LIMIT, async {
        while ernest.request(page.clone()).await?["msgs"][1]["deleted"] != true {
            sleep(Duration::from_millis(100)).await;
        }
        anyhow::Ok(())
    })
    .await??;
    assert!(ernest.request(json!({"t": "ping"})).await?["now"].as_u64() >= Some(exp), "not before its time");
    // The `cseq` remains, and the message ID is remembered permanently.
    assert_eq!(eve.request(to_user("ernest", &message, "secret")).await?["dup"], true);
    // This command changes nothing, but its entry advances the log time of her home cell, which may be another cell.
    assert_eq!(eve.request(json!({"t": "set", "conv": sent["conv"], "archived": false})).await?["t"], "ok");
    for (user, at) in [("evelyn", 0), ("ernest", 1)] {
        let mut fresh = fixture.open(user, "tablet", at).await?;
        assert_eq!(fresh.snapshot()["convs"][0]["ttl_ms"], 5_000);
        let replayed = fixture.resume(user, "watch", 2, &fresh.ep(), 0).await?;
        let since = fresh.request(json!({"t": "hist", "conv": sent["conv"], "since": 0})).await?;
        let shown = json!([fresh.initial_frames, replayed.initial_frames, since, fresh.request(page.clone()).await?])
            .to_string();
        assert_eq!(shown.matches("this stays").count(), 4, "{shown}");
        assert!(shown.contains("\"deleted\":true") && !shown.contains("secret"), "{shown}");
    }
    Ok(())
}
