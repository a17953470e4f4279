//! `chatctl up` starts, restarts and stops gateways, and `status`, `logs` and `rotate` include them.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::{Folder, ONE_REPLICA, is_alive, pid_of, signal};

fn gateway_field(status: &Value, field: &str) -> Vec<Value> {
    status["gateways"].as_array().unwrap().iter().map(|gateway| gateway[field].clone()).collect()
}

#[tokio::test]
async fn gateways_keep_their_addresses_through_a_crash_a_key_rotation_and_a_restart() {
    let folder = Folder::new();
    let mut up = folder.up(&[ONE_REPLICA, &["--gateways", "2"]].concat()).await;
    let first = folder.status_until("both gateways are ready", |_, now| gateway_field(now, "ready") == [true; 2]).await;
    assert_eq!(gateway_field(&first, "name"), ["gateway-0", "gateway-1"]);
    assert!(
        folder.run_ok(&["status"]).await.lines().any(|line| line.starts_with("gateway-1") && line.contains("ready"))
    );
    assert!(folder.run_ok(&["logs", "gateway-1"]).await.starts_with("[gateway-1] "));

    let killed = &first["gateways"][0];
    signal(pid_of(killed), Signal::KILL);
    let is_back = |_, now: &Value| now["gateways"][0]["pid"] != killed["pid"] && now["gateways"][0]["ready"] == true;
    let second = folder.status_until("the gateway is back", is_back).await;
    assert_eq!(gateway_field(&second, "client"), gateway_field(&first, "client"));

    // With the previous token revoked, a gateway answers only if it has loaded the new one.
    folder.run_ok(&["rotate", "peer-token", "--now"]).await;
    let third = folder.status_until("both gateways answer", |_, now| gateway_field(now, "ready") == [true; 2]).await;
    assert_eq!(gateway_field(&third, "pid"), gateway_field(&second, "pid"));

    folder.run_ok(&["down"]).await;
    assert_eq!(up.wait_for_exit().await, Some(0));
    assert!(!third["gateways"].as_array().unwrap().iter().map(pid_of).any(is_alive));

    let _up = folder.up(&["--gateways", "1"]).await;
    assert_eq!(gateway_field(&folder.status().await.1, "client"), [killed["client"].clone()]);
}
