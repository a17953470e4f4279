//! A client that signs in to the local cluster as one user, for `chat` and `send`.

use std::time::Duration;

use cell_client::{Builder, Client, TokenError};
use cell_types::UserId;

use crate::local::cluster_file::ClusterFile;
use crate::local::data_dir::DataDir;
use crate::local::user_token;

/// The client signs a new token whenever the server asks for one.
const TOKEN_TTL: Duration = Duration::from_secs(60 * 60);

pub(super) fn client(
    dir: &DataDir,
    cluster: &ClusterFile,
    user: &UserId,
    device: &'static str,
) -> Result<Builder, user_token::Error> {
    // Fails here, because the client would retry a failing token provider forever.
    user_token::issue(dir, user, TOKEN_TTL)?;
    let urls = super::websocket_urls(cluster).into_iter().map(|(_, url)| url);
    let (dir, user) = (dir.clone(), user.clone());
    let builder = Client::builder(device.parse().expect("a valid device id")).urls(urls).user(user.clone());
    Ok(builder.tokens(move || std::future::ready(user_token::issue(&dir, &user, TOKEN_TTL).map_err(TokenError::from))))
}
