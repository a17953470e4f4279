//! The client side of the control socket: sends a request to `up` and waits for the response.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep, timeout};

use super::path::SocketPath;
use super::{LINE_LEN_MAX, Request, Response};
use crate::local::data_dir::DataDir;
use crate::local::lock::{self, Holder, holder_of};
use crate::local::{file, processes};

/// How long to wait for the socket, which is created shortly after the lock is taken.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const RETRY_DELAY: Duration = Duration::from_millis(50);

/// `up` responds between two reconcile passes, and a pass may stop several replicas.
const ANSWER_MAX: Duration = Duration::from_secs(4 * processes::STOP_MAX.as_secs());

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the cluster is not running")]
    NotRunning,
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Lock(#[from] lock::Error),
    #[error("failed to connect to the running `chatctl up`: {0}")]
    Unreachable(io::Error),
    #[error("`chatctl up` exited or closed the connection before it responded; see `chatctl status`")]
    Disconnected,
    #[error("`chatctl up` did not respond within {} s; check its output", ANSWER_MAX.as_secs())]
    TimedOut,
    #[error("failed to parse the response from `chatctl up`: {0}")]
    Malformed(#[from] serde_json::Error),
}

pub(crate) async fn call(dir: &DataDir, request: &Request) -> Result<Response, Error> {
    let stream = connect(dir).await?;
    let mut text = serde_json::to_string(request)?;
    text.push('\n');
    timeout(ANSWER_MAX, exchange(stream, &text)).await.map_err(|_| Error::TimedOut)?
}

async fn connect(dir: &DataDir) -> Result<UnixStream, Error> {
    let path = SocketPath::open(dir)?;
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    loop {
        if holder_of(dir)? == Holder::Unlocked {
            return Err(Error::NotRunning);
        }
        match UnixStream::connect(path.get()).await {
            Ok(stream) => return Ok(stream),
            Err(error) if Instant::now() > deadline => return Err(Error::Unreachable(error)),
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

async fn exchange(mut stream: UnixStream, request: &str) -> Result<Response, Error> {
    let mut line = String::new();
    let mut exchange = async || {
        stream.write_all(request.as_bytes()).await?;
        BufReader::new(&mut stream).take(LINE_LEN_MAX).read_line(&mut line).await
    };
    match exchange().await {
        Ok(0) | Err(_) => Err(Error::Disconnected),
        Ok(_) => Ok(serde_json::from_str(&line)?),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::local::control::Control;
    use crate::local::data_dir::SOCKET;
    use crate::local::lock::Lock;

    /// Responds to every request with the request's own text.
    fn echo(mut control: Control) -> tokio::task::JoinHandle<()> {
        tokio::spawn(async move {
            while let Some(call) = control.next().await {
                let actions = vec![format!("{:?}", call.request)];
                call.respond(Response::Accepted { actions });
            }
        })
    }

    #[tokio::test]
    async fn a_request_is_answered_by_the_up_of_its_folder_however_long_the_path() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(&temp.path().join("x".repeat(200))).unwrap();
        assert!(matches!(call(&dir, &Request::Rebalance).await, Err(Error::NotRunning)));
        let _lock = Lock::acquire(&dir).await.unwrap();
        let up = echo(Control::open(&dir).unwrap());
        let mode = std::fs::metadata(dir.root().join(SOCKET)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        for cells in [2, 3] {
            let response = call(&dir, &Request::Scale { cells }).await.unwrap();
            assert_eq!(response, Response::Accepted { actions: vec![format!("Scale {{ cells: {cells} }}")] });
        }
        up.abort();
        assert!(up.await.unwrap_err().is_cancelled());
        assert!(!dir.root().join(SOCKET).exists());
    }

    #[tokio::test]
    async fn a_stale_socket_is_replaced_and_a_malformed_request_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        std::fs::write(dir.root().join(SOCKET), "").unwrap();
        let _lock = Lock::acquire(&dir).await.unwrap();
        let _up = echo(Control::open(&dir).unwrap());
        let stream = connect(&dir).await.unwrap();
        let response = exchange(stream, "{\"request\":\"dance\"}\n").await.unwrap();
        assert!(matches!(response, Response::Refused { why } if why.contains("failed to parse the request")));
    }
}
