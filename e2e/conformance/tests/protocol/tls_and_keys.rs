//! A gateway in a production setup: TLS with a certificate that is renewed, and user tokens from an identity provider
//! that rotates its keys and is sometimes unavailable.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use e2e_conformance::Client;
use e2e_conformance::tls::Certificate;
use e2e_conformance::token::{ISSUER, SigningKey};
use e2e_kit::{StandaloneReplica, await_condition, metrics};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Files and published keys are polled every 5 to 10 s.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn certificates_are_renewed_and_keys_replaced_while_clients_connect() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (certificate, key) = (folder.path().join("tls.crt"), folder.path().join("tls.key"));
    let first = put_certificate(&certificate, &key, 2100)?;
    let (one, two) = (SigningKey::new("one")?, SigningKey::new("two")?);
    let provider = Provider::start().await?;
    let [certificate_file, key_file] = [&certificate, &key].map(|file| file.to_string_lossy().into_owned());
    let tls = ["--tls-certificate", &certificate_file, "--tls-key", &key_file];
    let tokens = ["--token-jwks", &provider.url, "--token-issuer", ISSUER, "--token-audience", "*"];
    let replica = StandaloneReplica::start(&[&tls[..], &tokens[..]].concat()).await?;
    let welcomed = async |trusted: &Certificate, key: &SigningKey| {
        await_condition("alice is welcome", NOTICED_WITHIN, async || {
            let response = hello(&replica, trusted, &key.token("alice")).await.map_err(|error| format!("{error:#}"))?;
            if response["t"] == "welcome" { Ok(()) } else { Err(response.to_string()) }
        })
        .await
    };
    let lacks_keys = async || metrics::value(&replica.metrics, "chatcells_token_keys_missing").await;
    await_condition("it says that it has no keys", NOTICED_WITHIN, async || match lacks_keys().await {
        Ok(1) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;
    provider.publish(Some(vec![one.public.clone()]));
    welcomed(&first, &one).await?;
    assert_eq!(lacks_keys().await?, 0);

    let forged = SigningKey::new("one")?.token("alice");
    assert_eq!(hello(&replica, &first, &forged).await?["code"], 401);
    assert!(Client::connect(replica.client).await.is_err(), "the port speaks TLS only");

    // An unknown key may be new. The client must retry, and by then the key has been fetched.
    provider.publish(Some(vec![one.public.clone(), two.public.clone()]));
    welcomed(&first, &two).await?;

    let mut open = Client::connect_trusting(replica.client, &first).await?;
    assert_eq!(open.hello(&two.token("bob"), "phone").await?["t"], "welcome");

    // While the provider is unavailable, known keys stay valid, and unknown keys cause a temporary error.
    provider.publish(None);
    let three = SigningKey::new("three")?.token("alice");
    await_condition("a key that may be new is in doubt", NOTICED_WITHIN, async || {
        let response = hello(&replica, &first, &three).await.map_err(|error| format!("{error:#}"))?;
        if response["code"] == 503 { Ok(()) } else { Err(response.to_string()) }
    })
    .await?;
    welcomed(&first, &one).await?;

    let expires = async || metrics::value(&replica.metrics, "chatcells_certificate_end_time_seconds").await;
    assert_eq!(expires().await?, 4_102_444_800);
    assert_eq!(
        metrics::value(&replica.metrics, "chatcells_certificate_start_time_seconds").await?,
        157_766_400,
        "1975"
    );
    let second = put_certificate(&certificate, &key, 2101)?;
    welcomed(&second, &two).await?;
    assert_eq!(expires().await?, 4_133_980_800);
    assert!(hello(&replica, &first, &one.token("alice")).await.is_err(), "the first certificate is still there");

    // An expired certificate is not loaded. An empty key set is a valid response, which withdraws all keys.
    let sessions = async || metrics::value(&replica.metrics, "chatcells_connections").await;
    assert!(sessions().await? >= 1, "a failed fetch ends no session");
    put_certificate(&certificate, &key, 2000)?;
    provider.publish(Some(Vec::new()));
    await_condition("it says why it keeps its certificate", NOTICED_WITHIN, async || {
        let log = replica.log().map_err(|error| format!("{error:#}"))?;
        if log.contains("tls.crt: it has expired") { Ok(()) } else { Err("it has not".to_owned()) }
    })
    .await?;
    await_condition("a withdrawn key counts no more", NOTICED_WITHIN, async || {
        let response = hello(&replica, &second, &two.token("alice")).await.map_err(|error| format!("{error:#}"))?;
        if response["code"] == 503 { Ok(()) } else { Err(response.to_string()) }
    })
    .await?;
    assert_eq!((lacks_keys().await?, expires().await?), (1, 4_133_980_800));
    assert_eq!(open.wait_closed().await?, 4001, "a session ends with the key that admitted it");
    replica.finish();
    Ok(())
}

fn put_certificate(certificate: &Path, key: &Path, until_year: i32) -> anyhow::Result<Certificate> {
    let created = Certificate::until(until_year)?;
    std::fs::write(key, created.secret())?;
    std::fs::write(certificate, created.public())?;
    Ok(created)
}

/// The response to a `hello` with this token.
async fn hello(replica: &StandaloneReplica, trusted: &Certificate, token: &str) -> anyhow::Result<Value> {
    Client::connect_trusting(replica.client, trusted).await?.hello(token, "phone").await
}

/// Publishes keys over HTTP, or responds with 503.
struct Provider {
    url: String,
    keys: Arc<Mutex<Option<Vec<Value>>>>,
}

impl Provider {
    async fn start() -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/keys", listener.local_addr()?);
        let keys = Arc::new(Mutex::new(None::<Vec<Value>>));
        let published = keys.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let keys = published.lock().expect("no panic happens under this lock").clone();
                let response = match keys {
                    Some(keys) => format!("200 OK\r\n\r\n{}", json!({ "keys": keys })),
                    None => "503 Service Unavailable\r\n\r\n".to_owned(),
                };
                if let Err(error) = respond(stream, &response).await {
                    eprintln!("the identity provider was not heard: {error}");
                }
            }
        });
        Ok(Self { url, keys })
    }

    fn publish(&self, keys: Option<Vec<Value>>) {
        *self.keys.lock().expect("no panic happens under this lock") = keys;
    }
}

async fn respond(mut stream: TcpStream, response: &str) -> std::io::Result<()> {
    let mut request = [0; 4_096];
    let _len = stream.read(&mut request).await?;
    stream.write_all(format!("HTTP/1.1 {response}").as_bytes()).await?;
    stream.shutdown().await
}
