//! Opening connections, and noticing that they are dead.

use std::time::Duration;

use cell_outbound::{Client, Error, Proxies};
use rustls::RootCertStore;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::server::{LIMITS, Server, http2_request, request, text};

fn client() -> Client {
    Client::with(RootCertStore::empty(), Proxies::default())
}

#[tokio::test]
async fn tls_negotiates_the_version_of_http() {
    let server = Server::tls("h2").await;
    let url = format!("{}/version", server.url);
    assert_eq!(text(&server.client(), http2_request(&url)).await, "HTTP/2.0");
    assert_eq!(text(&server.client(), request(&url)).await, "HTTP/2.0");

    let server = Server::tls("http/1.1").await;
    let url = format!("{}/version", server.url);
    assert_eq!(text(&server.client(), request(&url)).await, "HTTP/1.1");
    assert!(server.client().send(http2_request(&url), LIMITS).await.is_err());
}

#[tokio::test]
async fn nothing_is_sent_to_an_untrusted_server() {
    let sent = client().send(request(&Server::tls("h2").await.url), LIMITS).await;
    assert!(matches!(&sent, Err(Error::Connect(why)) if why.contains("invalid peer certificate")), "{sent:?}");
}

#[tokio::test]
async fn a_handshake_without_a_response_is_abandoned_before_the_requests_time_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, client) = (format!("https://{}", listener.local_addr().unwrap()), client());
    let silent = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.read_u8().await.unwrap();
        tokio::time::pause();
        stream
    };
    let (sent, _kept) = tokio::join!(client.send(request(&url), LIMITS), silent);
    assert!(matches!(sent, Err(Error::Connect(_))), "{sent:?}");
}

/// Reads HTTP/2 frames up to the next HEADERS, which opens a stream.
async fn next_stream(connection: &mut TcpStream) {
    loop {
        let mut head = [0; 9];
        connection.read_exact(&mut head).await.unwrap();
        let len = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        connection.read_exact(&mut vec![0; len as usize]).await.unwrap();
        if head[3] == 1 {
            return;
        }
    }
}

/// APNs announces a limit of one stream, and raises it after the first authenticated request.
#[tokio::test]
async fn a_new_http2_connection_has_one_stream_until_the_server_allows_more() {
    let settings = |streams_max: u8| [0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, streams_max];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, client) = (format!("http://{}/", listener.local_addr().unwrap()), client());
    for _ in 0..3 {
        let (client, request) = (client.clone(), http2_request(&url));
        tokio::spawn(async move { client.send(request, LIMITS).await });
    }
    let (mut connection, _) = listener.accept().await.unwrap();
    connection.read_exact(&mut [0; 24]).await.unwrap();
    next_stream(&mut connection).await;
    for streams_max in [1, 100] {
        assert!(timeout(Duration::from_millis(200), next_stream(&mut connection)).await.is_err(), "a second stream");
        connection.write_all(&settings(streams_max)).await.unwrap();
    }
    for _ in 0..2 {
        timeout(LIMITS.timeout, next_stream(&mut connection)).await.expect("the other requests still wait");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn all_connections_to_a_dead_machine_close_together() {
    use tokio::time::sleep;

    // As in `connector.rs`.
    const SILENCE_MAX: Duration = Duration::from_secs(7);
    const PROBE_INTERVAL: Duration = Duration::from_secs(4);

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, http) = (format!("http://{}", listener.local_addr().unwrap()), client());
    let push = async || timeout(2 * SILENCE_MAX, http.send(request(&url), LIMITS)).await.expect("it hangs").is_ok();
    let serve = async |connections| {
        let mut streams = Vec::new();
        for _ in 0..connections {
            streams.push(listener.accept().await.unwrap().0);
        }
        for stream in &mut streams {
            assert!(stream.read(&mut [0; 1_024]).await.unwrap() > 0);
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
        }
        streams
    };
    let (streams, true, true) = tokio::join!(serve(2), push(), push()) else { panic!("no answer") };
    // `ret #0` drops every packet, so that not even the kernel acknowledges anything.
    let drop_all = [socket2::SockFilter::new(0x06, 0, 0, 0)];
    streams.iter().for_each(|stream| socket2::SockRef::from(stream).attach_filter(&drop_all).unwrap());
    assert!(!push().await);
    // A push backs off for longer than this before it is retried.
    sleep(PROBE_INTERVAL).await;
    let again = timeout(SILENCE_MAX, async { tokio::join!(serve(1), push()).1 });
    assert_eq!(again.await, Ok(true), "the other connection was used");
}
