//! The client port.

use std::sync::Arc;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_gateway::session::limits::IDLE_MS;
use tokio::net::TcpListener;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::tls::Acceptor;

/// The pause after a failed `accept`, which fails at once while file descriptors are exhausted.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The most connections that are accepted without yielding. When all clients of another replica arrive at once, they
/// must not delay this replica's Raft heartbeats. Otherwise the cell would elect another leader, and all sessions would
/// start over.
const IN_A_ROW_MAX: u32 = 16;

/// A client whose machine acknowledges no data for this long is presumed dead. For a client that only reads, there is
/// no other sign. It equals the idle timeout of other clients.
const USER_TIMEOUT_MS: u32 = IDLE_MS as u32;

/// Passes every connection to the gateway until the task is cancelled, through TLS if there is an acceptor.
pub async fn accept(listener: TcpListener, tls: Option<Acceptor>, gateway: Arc<Gateway>) {
    let tls = tls.map(Arc::new);
    let mut in_a_row = 0;
    loop {
        in_a_row += 1;
        if in_a_row > IN_A_ROW_MAX {
            in_a_row = 0;
            yield_now().await;
        }
        match listener.accept().await {
            Ok((stream, peer)) => {
                // Frames are coalesced already, so waiting for more would only add delay.
                let ready =
                    stream.set_nodelay(true).and_then(|()| super::listen::set_user_timeout(&stream, USER_TIMEOUT_MS));
                if let Err(error) = ready {
                    tracing::debug!(%error, "client disconnected before it was served");
                    continue;
                }
                match tls.clone() {
                    Some(tls) => gateway.serve_with(stream, peer, move |stream| tls.accept(stream)),
                    None => gateway.serve(stream, peer),
                }
            }
            Err(error) => {
                tracing::warn!(%error, "failed to accept a client connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
