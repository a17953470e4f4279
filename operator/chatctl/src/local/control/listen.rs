//! The server side of the control socket. It passes requests one at a time to the reconcile loop, which alone changes
//! state.

use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixSocket, UnixStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::path::SocketPath;
use super::{LINE_LEN_MAX, Request, Response};
use crate::local::background_writer::print_error;
use crate::local::data_dir::{DataDir, SOCKET};
use crate::local::file;

/// Restricts the socket to the owner of the data directory, because any caller can move all users' messages.
const MODE: u32 = 0o600;

/// The listen backlog. Callers are interactive commands, so there are few.
const BACKLOG: u32 = 16;

/// A command writes its request immediately. One that does not must not block the others.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The delay after a failed accept, for example because of too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The control socket of a data directory. Dropping it removes the socket.
pub(crate) struct Control {
    calls: mpsc::Receiver<Call>,
    dir: DataDir,
}

/// A request that awaits its response.
pub(crate) struct Call {
    pub(crate) request: Request,
    respond: oneshot::Sender<Response>,
    /// The caller's connection, in non-blocking mode.
    caller: std::os::unix::net::UnixStream,
}

impl Call {
    /// Whether the caller has disconnected. It has then reported that nothing changed, possibly hours ago if `up` was
    /// suspended.
    pub(crate) fn is_abandoned(&self) -> bool {
        matches!((&self.caller).read(&mut [0]), Ok(0))
    }

    pub(crate) fn respond(self, response: Response) {
        // A caller that has stopped waiting can see the outcome in the status.
        drop(self.respond.send(response));
    }
}

impl Control {
    /// Replaces any stale socket. Call it within a runtime, with the data directory's lock held.
    pub(crate) fn open(dir: &DataDir) -> Result<Self, file::Error> {
        remove(dir)?;
        let path = SocketPath::open(dir)?;
        let listener =
            listen(&path).map_err(|source| file::Error::new("listen on", &dir.root().join(SOCKET), source))?;
        let (sender, calls) = mpsc::channel(1);
        tokio::spawn(serve(listener, sender));
        Ok(Self { calls, dir: dir.clone() })
    }

    /// Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<Call> {
        self.calls.recv().await
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.dir) {
            print_error(error);
        }
    }
}

fn remove(dir: &DataDir) -> Result<(), file::Error> {
    let path = dir.root().join(SOCKET);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file::Error::new("remove", &path, error)),
        _ => Ok(()),
    }
}

fn listen(path: &SocketPath) -> io::Result<UnixListener> {
    let socket = UnixSocket::new_stream()?;
    socket.bind(path.get())?;
    // No client can connect before `listen`, so setting the mode here is not racy.
    std::fs::set_permissions(path.get(), std::fs::Permissions::from_mode(MODE))?;
    socket.listen(BACKLOG)
}

/// Accepts connections until `up` exits.
async fn serve(listener: UnixListener, calls: mpsc::Sender<Call>) {
    loop {
        let accepted = tokio::select! {
            () = calls.closed() => return,
            accepted = listener.accept() => accepted,
        };
        let served = match accepted {
            Ok((stream, _)) => serve_one(stream, &calls).await,
            Err(error) => {
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                Err(error)
            }
        };
        if let Err(error) = served {
            // Writes on another thread, because standard error may block.
            tokio::task::spawn_blocking(move || {
                print_error(format_args!("failed to handle a control request: {error}"))
            });
        }
    }
}

async fn serve_one(stream: UnixStream, calls: &mpsc::Sender<Call>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    timeout(READ_TIMEOUT, (&mut stream).take(LINE_LEN_MAX).read_line(&mut line)).await??;
    let response = match serde_json::from_str(&line) {
        Ok(request) => dispatch(request, stream.get_ref().as_fd().try_clone_to_owned()?.into(), calls).await,
        Err(error) => {
            Response::Refused { why: format!("the running `chatctl up` failed to parse the request: {error}") }
        }
    };
    let mut text = serde_json::to_string(&response)?;
    text.push('\n');
    stream.write_all(text.as_bytes()).await
}

async fn dispatch(request: Request, caller: std::os::unix::net::UnixStream, calls: &mpsc::Sender<Call>) -> Response {
    let (response, receiver) = oneshot::channel();
    let sent = calls.send(Call { request, respond: response, caller }).await;
    match (sent, receiver.await) {
        (Ok(()), Ok(response)) => response,
        _ => Response::Refused { why: "the cluster is shutting down".to_owned() },
    }
}
