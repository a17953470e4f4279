//! Simulates a client that loses its network: a network namespace behind a veth pair, and a relay into it.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::AsFd;

use anyhow::Context;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinHandle;

use crate::subnet::{NAMESPACES, Subnet, ip};

/// The name of the namespace, and of the device in it.
const FAR: &str = "far";

/// Tests that mount file systems or create networks have names that end in `_as_root`. Without root, `./test` skips and reports them.
pub(crate) fn need_root() -> anyhow::Result<()> {
    anyhow::ensure!(rustix::process::geteuid().is_root(), "this test needs root; leave it out with `--skip _as_root`");
    Ok(())
}

/// A network of two addresses. Removed when dropped.
#[derive(Debug)]
pub struct Link {
    subnet: Subnet,
    relays: Vec<JoinHandle<()>>,
}

impl Link {
    /// Needs root.
    pub fn create() -> anyhow::Result<Self> {
        let link = Self { subnet: Subnet::acquire()?, relays: Vec::new() };
        let (near, namespace) = (link.subnet.device(), link.subnet.namespace(FAR));
        ip(&["netns", "add", &namespace])?;
        ip(&["link", "add", &near, "type", "veth", "peer", "name", FAR, "netns", &namespace])?;
        ip(&["address", "add", &format!("{}/30", link.near()), "dev", &near])?;
        ip(&["link", "set", &near, "up"])?;
        ip(&["-n", &namespace, "address", "add", &format!("{}/30", link.far()), "dev", FAR])?;
        ip(&["-n", &namespace, "link", "set", FAR, "up"])?;
        Ok(link)
    }

    /// The address on this side: servers that listen on it are reached through the link.
    pub fn near(&self) -> Ipv4Addr {
        self.subnet.near(0)
    }

    fn far(&self) -> Ipv4Addr {
        self.subnet.far(0)
    }

    /// Returns a loopback address whose connections reach `server` from the far side of the link.
    pub async fn relay(&mut self, server: SocketAddr) -> anyhow::Result<SocketAddr> {
        let listener = TcpListener::bind(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let name = self.subnet.namespace(FAR);
        self.relays.push(tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                match far_socket(&name) {
                    Ok(socket) => drop(tokio::spawn(forward(near, socket, server))),
                    Err(error) => eprintln!("no socket in the namespace {name}: {error:#}"),
                }
            }
        }));
        Ok(address)
    }

    /// Silently drops all packets from now on.
    pub fn cut(&self) -> anyhow::Result<()> {
        ip(&["-n", &self.subnet.namespace(FAR), "link", "set", FAR, "down"])
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        for relay in &self.relays {
            relay.abort();
        }
    }
}

async fn forward(mut near: TcpStream, socket: TcpSocket, server: SocketAddr) {
    let forwarded = async {
        let mut far = socket.connect(server).await?;
        far.set_nodelay(true)?;
        near.set_nodelay(true)?;
        copy_bidirectional(&mut near, &mut far).await
    };
    if let Err(error) = forwarded.await {
        eprintln!("a relayed connection ended: {error}");
    }
}

/// A socket stays in the namespace of the thread that created it, wherever it is used.
fn far_socket(namespace: &str) -> anyhow::Result<TcpSocket> {
    let file = File::open(format!("{NAMESPACES}/{namespace}")).context("the namespace is gone")?;
    std::thread::scope(|scope| {
        let created = scope.spawn(|| {
            move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))?;
            TcpSocket::new_v4()
        });
        created.join().expect("nothing there panics").context("failed to make a socket in the namespace")
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn relayed_data_arrives_until_the_link_is_cut_as_root() {
        let mut link = Link::create().unwrap();
        let server = TcpListener::bind((link.near(), 0)).await.unwrap();
        let address = link.relay(server.local_addr().unwrap()).await.unwrap();
        let mut client = TcpStream::connect(address).await.unwrap();
        let (mut accepted, from) = server.accept().await.unwrap();
        assert_eq!(from.ip(), link.far());
        client.write_all(b"a").await.unwrap();
        assert_eq!(accepted.read_u8().await.unwrap(), b'a');
        link.cut().unwrap();
        client.write_all(b"b").await.unwrap();
        assert!(timeout(Duration::from_millis(300), accepted.read_u8()).await.is_err(), "neither data nor an end");
    }
}
