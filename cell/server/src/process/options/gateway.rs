//! The flags of a gateway without storage.

use clap::Args;

use super::CommonOptions;
use crate::process::os::peer_address::PeerAddress;

/// The maximum length of a pod's name.
const NAME_LEN_MAX: usize = 253;

/// Flags of one gateway.
#[derive(Debug, Clone, Args)]
pub struct GatewayOptions {
    /// Name of this gateway in logs and traces, for example its pod's name. At most 253 bytes.
    #[arg(long, value_parser = parse_name)]
    pub name: String,
    /// Replicas through which this gateway discovers the cluster, with their peer addresses:
    /// c0-0=127.0.0.1:7000,c0-1=… Host names are resolved on every connection attempt.
    #[arg(long, value_delimiter = ',', required = true)]
    pub seeds: Vec<PeerAddress>,
    #[command(flatten)]
    pub common: CommonOptions,
}

fn parse_name(text: &str) -> Result<String, String> {
    if (1..=NAME_LEN_MAX).contains(&text.len()) && !text.contains(char::is_control) {
        Ok(text.to_owned())
    } else {
        Err(format!("expected 1 to {NAME_LEN_MAX} bytes without control characters"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_one_line_of_limited_length() {
        let names = ["chat.eu-gateway-7d9f-x2x4z", "", "two\nlines", &"x".repeat(NAME_LEN_MAX + 1)];
        assert_eq!(names.map(|name| parse_name(name).is_ok()), [true, false, false, false]);
    }
}
