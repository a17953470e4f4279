//! Serves gRPC on the admin port, with or without TLS.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use cell_raft::runtime::spawn;
use futures_util::{FutureExt, StreamExt, stream};
use rustix::net::sockopt;
use tokio::io::{copy_bidirectional, duplex};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tonic::service::Routes;
use tonic::transport::Server;

use super::clients::ACCEPT_PAUSE;
use super::peer_security::PeerSecurity;

/// A caller whose machine has failed does not close its connection. After this much silence, the kernel begins to probe
/// it.
const PROBE_AFTER: Duration = Duration::from_secs(60);

/// How long calls may continue on a connection that must close: the time limit of a change.
const CLOSE_WITHIN: Duration = Duration::from_secs(10);

/// The size of the pipe between a socket and its gRPC server: HTTP/2's default flow-control window.
const PIPE_LEN: usize = 64 << 10;

/// Runs until the process exits.
pub(crate) async fn serve(listener: TcpListener, routes: Routes, security: PeerSecurity) {
    loop {
        match listener.accept().await {
            Ok((socket, from)) => {
                let serving = Box::pin(serve_connection(socket, from, routes.clone(), security.clone()));
                spawn(async move {
                    if let Err(error) = serving.await {
                        tracing::debug!(%error, %from, "an admin connection closed with an error");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "failed to accept an admin connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Each connection has its own server, so that it can be asked to close after its running calls. The socket stays with this
/// task, which can therefore also cut it.
async fn serve_connection(
    socket: TcpStream,
    from: SocketAddr,
    routes: Routes,
    security: PeerSecurity,
) -> io::Result<()> {
    socket.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&socket, true)?;
    sockopt::set_tcp_keepidle(&socket, PROBE_AFTER)?;
    let Some((stream, trust)) = security.accept("admin", socket, from).await else { return Ok(()) };
    let revoked = trust.revoked(&stream).boxed().shared();
    let (mut stream, (mut near, far)) = (stream.boxed(), duplex(PIPE_LEN));

    let incoming = stream::iter([io::Result::Ok(far)]).chain(stream::pending());
    let serving = Server::builder().add_routes(routes).serve_with_incoming_shutdown(incoming, revoked.clone());
    tokio::select! {
        copied = copy_bidirectional(&mut stream, &mut near) => copied.map(drop),
        Err(error) = serving => Err(io::Error::other(error)),
        () = revoked.then(|()| sleep(CLOSE_WITHIN)) => Ok(()),
    }
}
