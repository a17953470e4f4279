//! Messages that expire.

use std::time::Duration;

use e2e_conformance::World;
use e2e_conformance::session::{mid, to_user};
use serde_json::json;
use tokio::time::{sleep, timeout};

/// A timer of five seconds, and time for a busy machine.
const END_MAX: Duration = Duration::from_secs(20);

pub(crate) async fn a_message_with_a_timer_is_gone_for_both_everywhere(world: World) -> anyhow::Result<()> {
    let mut eve = world.open("evelyn", "phone", 0).await?;
    let mut sides = [world.open("evelyn", "laptop", 1).await?, world.open("ernest", "phone", 2).await?];
    let said = eve.say("ernest", "this stays").await?;
    let timer = |ttl: u64| json!({"t": "timer", "conv": said["conv"], "ttl_ms": ttl});
    assert_eq!(eve.ask(timer(4_999)).await?["name"], "bad_request");
    assert_eq!(eve.ask(timer(5_000)).await?["t"], "ok");
    let message = mid();
    let secret = eve.ask(to_user("ernest", &message, "secret")).await?;
    let exp = secret["ts"].as_u64().unwrap_or_default() + 5_000;
    for side in &mut sides {
        let told = side.event_of("timer").await?;
        assert_eq!((&told["ttl_ms"], &told["by"]), (&json!(5_000), &json!("evelyn")));
        let shown = side.event_of("msg").await?;
        assert_eq!((&shown["body"], &shown["exp"]), (&json!("secret"), &json!(exp)));
    }
    let [_, ernest] = &mut sides;
    let page = json!({"t": "hist", "conv": said["conv"]});
    timeout(END_MAX, async {
        while ernest.ask(page.clone()).await?["msgs"][1]["deleted"] != true {
            sleep(Duration::from_millis(100)).await;
        }
        anyhow::Ok(())
    })
    .await??;
    assert!(ernest.ask(json!({"t": "ping"})).await?["now"].as_u64() >= Some(exp), "not before its time");
    // The `cseq` remains, and the message ID is remembered permanently.
    assert_eq!(eve.ask(to_user("ernest", &message, "secret")).await?["dup"], true);
    // This command changes nothing, but its entry advances the log time of her home cell, which may be another cell.
    assert_eq!(eve.ask(json!({"t": "set", "conv": said["conv"], "archived": false})).await?["t"], "ok");
    for (user, at) in [("evelyn", 0), ("ernest", 1)] {
        let mut fresh = world.open(user, "tablet", at).await?;
        assert_eq!(fresh.snapshot()["convs"][0]["ttl_ms"], 5_000);
        let replayed = world.resume(user, "watch", 2, &fresh.ep(), 0).await?;
        let since = fresh.ask(json!({"t": "hist", "conv": said["conv"], "since": 0})).await?;
        let shown = json!([fresh.opening, replayed.opening, since, fresh.ask(page.clone()).await?]).to_string();
        assert_eq!(shown.matches("this stays").count(), 4, "{shown}");
        assert!(shown.contains("\"deleted\":true") && !shown.contains("secret"), "{shown}");
    }
    Ok(())
}
