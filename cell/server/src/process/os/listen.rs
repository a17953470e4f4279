//! Opens this process's ports.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use rustix::net::sockopt;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// The listen backlog. All clients of another replica may arrive at once, and a client that does not fit retries only
/// after seconds. The kernel caps it (`net.core.somaxconn`, usually 4,096).
const BACKLOG: u32 = 65_535;

/// The kubelet sets this variable in every container.
const IN_A_POD: &str = "KUBERNETES_SERVICE_HOST";

/// Binds a port. An error names the port and its purpose.
///
/// In a pod, `0.0.0.0` includes IPv6, so the same flags serve IPv4, IPv6 and dual-stack networks. Elsewhere it does
/// not, because the host's firewall may cover only IPv4.
pub fn listen(what: &str, address: SocketAddr) -> io::Result<TcpListener> {
    let is_dual_stack = address.ip() == Ipv4Addr::UNSPECIFIED && std::env::var_os(IN_A_POD).is_some();
    let listener = if is_dual_stack { open_dual_stack(address) } else { open(address) };
    listener.map_err(|error| {
        io::Error::new(error.kind(), format!("failed to listen on {address} for {what}: {error}; is it in use?"))
    })
}

/// Closes the connection once its data is unacknowledged for this long. Only Linux can; elsewhere, pings find a dead peer.
pub(super) fn set_user_timeout(stream: &TcpStream, millis: u32) -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => Ok(sockopt::set_tcp_user_timeout(stream, millis)?),
        _ => {
            let _ = (stream, millis);
            Ok(())
        }
    }
}

fn open(address: SocketAddr) -> io::Result<TcpListener> {
    bind(if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? }, address)
}

fn open_dual_stack(ipv4: SocketAddr) -> io::Result<TcpListener> {
    // The kernel may have no IPv6.
    let Ok(socket) = TcpSocket::new_v6() else { return open(ipv4) };
    sockopt::set_ipv6_v6only(&socket, false)?;
    bind(socket, (Ipv6Addr::UNSPECIFIED, ipv4.port()).into())
}

fn bind(socket: TcpSocket, address: SocketAddr) -> io::Result<TcpListener> {
    // Lingering connections of a former process must not block the port.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}
