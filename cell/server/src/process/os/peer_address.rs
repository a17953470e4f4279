//! The network address of another replica, as the flags give it.

use std::str::FromStr;

use cell_types::ReplicaName;

/// A slot and where its process listens for peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    pub replica: ReplicaName,
    /// `host:port`.
    pub address: String,
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (replica, address) =
            text.split_once('=').ok_or("expected replica=host:port, for example c0-0=127.0.0.1:7000")?;
        let replica = replica.parse().map_err(|error| format!("{error}"))?;
        let port = address.rsplit_once(':').map(|(_, port)| port);
        if port.and_then(|port| port.parse::<u16>().ok()).is_none() {
            return Err(format!("`{address}` is not host:port"));
        }
        Ok(Self { replica, address: address.to_owned() })
    }
}
