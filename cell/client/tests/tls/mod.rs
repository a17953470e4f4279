//! Tests the client against the fake server behind TLS.

use std::sync::Arc;

use cell_client::{Client, Error, Update};
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::fake::{Fake, user};
use crate::{NO_FAULTS, messages, next};

/// Starts a TLS proxy with a certificate for `name`. Returns its URL, and the certificate as PEM.
async fn tls_proxy(fake: &Fake, name: &str) -> (String, String) {
    let CertifiedKey { cert, signing_key } = generate_simple_self_signed([name.to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap();
    #[expect(deprecated, reason = "the provider with post-quantum algorithms takes minutes to build")]
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(vec![cert.der().clone()], key).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("wss://{}/v1/ws", listener.local_addr().unwrap());
    let upstream = fake.url.split('/').nth(2).unwrap().to_owned();
    tokio::spawn(async move {
        loop {
            let served = async {
                let mut secured = acceptor.accept(listener.accept().await?.0).await?;
                copy_bidirectional(&mut secured, &mut TcpStream::connect(&upstream).await?).await
            };
            println!("a connection has ended: {:?}", served.await);
        }
    });
    (url, cert.pem())
}

fn phone(url: &str) -> cell_client::Builder {
    Client::builder("phone".parse().unwrap()).url(url).token("jwt")
}

#[tokio::test]
async fn messages_are_sent_over_tls_to_a_trusted_server() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (url, certificate) = tls_proxy(&fake, "127.0.0.1").await;
    let (client, mut events) = phone(&url).trust(certificate).start().await.unwrap();
    let _sent = client.send(user("bob"), &"in private").await.unwrap();
    assert_eq!(messages(&mut events, 1).await, ["in private"]);
}

#[tokio::test]
async fn no_token_is_sent_to_a_server_with_an_unknown_ca_or_a_wrong_name() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (url, certificate) = tls_proxy(&fake, "other.example").await;
    for (builder, reason) in [(phone(&url), "UnknownIssuer"), (phone(&url).trust(certificate), "not valid for name")] {
        let (_client, mut events) = builder.start().await.unwrap();
        let event = next(&mut events).await;
        assert!(matches!(&event, Update::Reconnecting { why, .. } if why.contains(reason)), "{event:?}");
    }
    assert_eq!(fake.state().hellos, 0);
    assert!(matches!(phone(&url).trust("no PEM").start().await, Err(Error::Authorities { .. })));
}
