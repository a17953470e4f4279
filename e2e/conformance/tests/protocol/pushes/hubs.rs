//! SNS, Azure Notification Hubs and OneSignal, simulated by one server on loopback.

use axum::http::{HeaderMap, Uri};

use super::*;

const APPLICATION: &str = "arn:aws:sns:eu-west-1:123456789012:app/GCM/chat";
const ENDPOINT: &str = "arn:aws:sns:eu-west-1:123456789012:endpoint/GCM/chat/5e3e9847-3183-3f18-a7e8-671c3a57d4b3";
const SUBSCRIPTION: &str = "1dd608f2-c6a1-11e3-851d-000c2940e62c";

/// Records each request under the name of its hub. OneSignal reports its subscription as dead.
async fn serve(State(hook): State<Hook>, uri: Uri, headers: HeaderMap, body: String) -> Response {
    let (hub, response) = match uri.path() {
        "/" => ("sns", "<PublishResponse/>".into_response()),
        "/chat/messages/" => ("azure", StatusCode::CREATED.into_response()),
        "/notifications" => (
            "onesignal",
            Json(json!({"id": "", "errors": ["All included players are not subscribed"]})).into_response(),
        ),
        _ => return StatusCode::NOT_FOUND.into_response(),
    };
    let handle = headers.get("servicebusnotification-devicehandle").and_then(|handle| handle.to_str().ok());
    hook.received
        .lock()
        .expect("no panic happens under this lock")
        .push(json!({"token": hub, "handle": handle, "body": body}));
    response
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn each_hub_gets_its_devices_notification_and_a_dead_subscription_is_removed() -> anyhow::Result<()> {
    let (hook, folder) = (Hook::default(), tempfile::tempdir()?);
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, Router::new().fallback(serve).with_state(hook.clone())).into_future());
    let settings = json!({
        "sns": {"accessKeyId": "AKID", "secretAccessKey": "secret", "applications": [APPLICATION], "baseUrl": url},
        "azure": {"connectionString": format!("Endpoint={url};SharedAccessKeyName=send;SharedAccessKey=key"), "hub": "chat"},
        "oneSignal": {"appId": "202d4f61-1ca9-42df-9d36-bb17d8123abc", "apiKey": "key", "baseUrl": url},
    });
    let file = folder.path().join("push.json");
    std::fs::write(&file, settings.to_string())?;
    let arguments = vec!["--push".to_owned(), file.to_string_lossy().into_owned()];
    let mut cluster = LocalCluster::start(Options { replicas: 1, arguments, ..Options::default() }).await?;
    let fixture = Fixture::of(&mut cluster).await?;

    for (provider, token, to_many) in [
        ("sns", ENDPOINT, "arn:aws:sns:eu-west-1:123456789012:everyone"),
        ("azure", "apns:00fc13ad", "fcm:/topics/news"),
        ("onesignal", SUBSCRIPTION, "Subscribed Users"),
    ] {
        let mut device = fixture.open("bob", provider, 0).await?;
        let register = |token| json!({"t": "push.reg", "provider": provider, "token": token, "text": true});
        assert_eq!(device.request(register(to_many)).await?["code"], 400, "{provider}");
        // A new cluster reaches its feature level shortly after it starts.
        await_condition("the device is registered", NOTIFIED_WITHIN, async || {
            match device.request(register(token)).await {
                Ok(response) if response["t"] == "ok" => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await?;
    }

    let mut alice = fixture.open("alice", "phone", 0).await?;
    alice.send_to("bob", "hello").await?;
    for (hub, device) in [("sns", "5e3e9847"), ("azure", "00fc13ad"), ("onesignal", SUBSCRIPTION)] {
        let request = hook.wait_pushes(hub, 1).await?.remove(0).to_string();
        assert!(request.contains("hello") && request.contains(device), "{request}");
    }
    cluster.wait_logged("removing a push registration").await?;
    alice.send_to("bob", "again").await?;
    for hub in ["sns", "azure"] {
        hook.wait_pushes(hub, 2).await?;
    }
    assert_eq!(hook.pushes_to("onesignal").len(), 1);
    cluster.finish().await
}
