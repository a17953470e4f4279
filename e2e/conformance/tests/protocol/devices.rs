//! Several connections of one user.

use e2e_conformance::Fixture;
use e2e_conformance::session::useqs;
use serde_json::json;

pub(crate) async fn the_later_hello_of_a_device_wins(fixture: Fixture) -> anyhow::Result<()> {
    let mut other = fixture.open("vic", "laptop", 2).await?;
    let mut first = fixture.open("vic", "phone", 0).await?;
    let mut second = fixture.open("vic", "phone", 1).await?;
    assert_eq!(first.wait_closed().await?, 4105, "at another gateway");
    let mut third = fixture.open("vic", "phone", 1).await?;
    assert_eq!(second.wait_closed().await?, 4105, "at the same gateway");
    for session in [&mut other, &mut third] {
        assert_eq!(session.request(json!({"t": "ping"})).await?["t"], "pong", "other devices are not touched");
    }
    Ok(())
}

pub(crate) async fn thirty_three_devices_are_served(fixture: Fixture) -> anyhow::Result<()> {
    let mut sessions = Vec::new();
    for device in 0..33 {
        sessions.push(fixture.open("vera", &format!("d{device}"), device).await?);
    }
    fixture.open("val", "phone", 0).await?.send_to("vera", "hi").await?;
    for session in &mut sessions {
        let events = [session.event().await?, session.event().await?];
        assert_eq!(useqs(&events), [1, 2], "also the device that was forgotten for the last one");
    }
    Ok(())
}
