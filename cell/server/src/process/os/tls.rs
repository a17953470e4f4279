//! TLS on the client port, with a certificate that is reloaded while the process runs.

use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, PoisonError, RwLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use cell_gateway::Rewound;
use cell_types::Timestamp;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};
use x509_cert::der::Decode;

/// Certificates are renewed days before they expire.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// The key types that `ring` can sign with.
const SUPPORTED_KEYS: &str = "the key must be unencrypted RSA (2,048 to 4,096 bits), ECDSA P-256 or P-384, or Ed25519";

/// The transport under TLS.
type Socket = Rewound<TcpStream>;

/// The client port's certificate and its key.
#[derive(Debug)]
pub struct Certificate {
    files: CertificateFiles,
    /// The files' contents, which are compared to detect a change.
    texts: (Vec<u8>, Vec<u8>),
    current: Arc<Current>,
    validity: watch::Sender<Option<Validity>>,
}

/// A certificate's validity period, in seconds since 1970 (RFC 5280, 4.1.2.5).
#[derive(Debug, Clone, Copy)]
pub struct Validity {
    pub start: u64,
    pub end: u64,
}

impl Validity {
    /// The validity of the first certificate, because clients may not need the others. A certificate that cannot be
    /// parsed here may still work for clients.
    fn of(chain: &CertifiedKey) -> Option<Self> {
        let read = x509_cert::Certificate::from_der(chain.cert.first()?);
        let read = read.inspect_err(
            |error| tracing::warn!(%error, "failed to parse the TLS certificate; its validity metrics are unavailable"),
        );
        let validity = read.ok()?.tbs_certificate().validity().to_owned();
        let [start, end] = [validity.not_before, validity.not_after].map(|time| time.to_unix_duration().as_secs());
        Some(Self { start, end })
    }

    /// Why clients would refuse the certificate at this time.
    fn problem(self, now: Timestamp) -> Option<&'static str> {
        let now = now.as_millis() / 1000;
        (now < self.start).then_some("it is not valid yet").or((now > self.end).then_some("it has expired"))
    }
}

/// PEM files with the certificate chain and the key, as in a Kubernetes Secret of type `kubernetes.io/tls`.
#[derive(Debug, Clone)]
pub struct CertificateFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

#[derive(Debug)]
struct Current(RwLock<Arc<CertifiedKey>>);

impl ResolvesServerCert for Current {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner)))
    }
}

/// The cryptography provider for TLS, both here and where this process is a client.
#[expect(
    deprecated,
    reason = "it lacks the post-quantum algorithms; the provider that has them takes a C toolchain and minutes to build"
)]
pub(super) fn cryptography() -> CryptoProvider {
    ring::default_provider()
}

impl Certificate {
    /// Loads the certificate.
    ///
    /// # Errors
    /// When the files are missing, are not a certificate and a key, or do not match.
    pub fn open(files: CertificateFiles) -> io::Result<Self> {
        let texts = files.read()?;
        let first = files.parse(&texts)?;
        let validity = watch::Sender::new(Validity::of(&first));
        Ok(Self { files, texts, current: Arc::new(Current(RwLock::new(Arc::new(first)))), validity })
    }

    /// The validity of the current certificate, if it can be parsed.
    pub fn validity(&self) -> watch::Receiver<Option<Validity>> {
        self.validity.subscribe()
    }

    /// Starts an acceptor that presents the current certificate, with `threads` threads for handshakes.
    ///
    /// # Errors
    /// When the threads cannot be started.
    pub fn acceptor(&self, threads: usize) -> io::Result<Acceptor> {
        Acceptor::start(self.current.clone(), threads)
    }

    /// Reloads renewed certificates indefinitely. Invalid files are logged, and the last valid certificate stays in
    /// use.
    pub async fn follow(mut self, now: impl Fn() -> Timestamp) {
        if let Some(flaw) = self.problem(now()) {
            tracing::error!(file = %self.files.certificate.display(), "clients will reject the TLS certificate: {flaw}");
        }
        loop {
            sleep(RELOAD_INTERVAL).await;
            match self.reload(now()) {
                Ok(true) => {
                    tracing::info!(file = %self.files.certificate.display(), "reloaded the TLS certificate")
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::error!(%error, "failed to reload the TLS certificate; keeping the previous one")
                }
            }
        }
    }

    fn problem(&self, now: Timestamp) -> Option<&'static str> {
        self.validity.borrow().and_then(|validity| validity.problem(now))
    }

    /// Returns whether there was a new certificate.
    fn reload(&mut self, now: Timestamp) -> io::Result<bool> {
        let texts = self.files.read()?;
        if self.texts == texts {
            return Ok(false);
        }
        let renewed = Arc::new(self.files.parse(&texts)?);
        let validity = Validity::of(&renewed);
        if let (Some(flaw), None) = (validity.and_then(|validity| validity.problem(now)), self.problem(now)) {
            return Err(invalid_file(&self.files.certificate, flaw.to_owned()));
        }
        self.validity.send_replace(validity);
        *self.current.0.write().unwrap_or_else(PoisonError::into_inner) = renewed;
        self.texts = texts;
        Ok(true)
    }
}

impl CertificateFiles {
    fn read(&self) -> io::Result<(Vec<u8>, Vec<u8>)> {
        let read = |path: &Path| {
            cell_admin::input::read(path, cell_admin::input::SETTINGS_LEN_MAX)
                .map_err(|error| io::Error::new(error.kind(), format!("failed to read {}: {error}", path.display())))
        };
        Ok((read(&self.certificate)?, read(&self.key)?))
    }

    fn parse(&self, (certificate, key): &(Vec<u8>, Vec<u8>)) -> io::Result<CertifiedKey> {
        let chain: Vec<_> = CertificateDer::pem_slice_iter(certificate)
            .collect::<Result<_, _>>()
            .map_err(|error| invalid_file(&self.certificate, error.to_string()))?;
        if chain.is_empty() {
            return Err(invalid_file(&self.certificate, "the file contains no PEM certificate".to_owned()));
        }
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|error| invalid_file(&self.key, format!("{error}; {SUPPORTED_KEYS}")))?;
        // Also checks that the key matches the certificate.
        CertifiedKey::from_der(chain, key, &cryptography()).map_err(|error| {
            invalid_file(
                &self.key,
                format!("the key cannot be used with {}: {error}; {SUPPORTED_KEYS}", self.certificate.display()),
            )
        })
    }
}

fn invalid_file(file: &Path, why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", file.display()))
}

/// Accepts TLS 1.2 and 1.3. Handshakes have dedicated threads: each takes milliseconds, any client can start thousands
/// at once, and Raft's heartbeats would wait behind them all.
pub struct Acceptor {
    tls: TlsAcceptor,
    /// `None` only during the drop.
    threads: Option<Runtime>,
}

impl Acceptor {
    fn start(certificate: Arc<dyn ResolvesServerCert>, threads: usize) -> io::Result<Self> {
        let builder = rustls::ServerConfig::builder_with_provider(Arc::new(cryptography()));
        let builder =
            builder.with_safe_default_protocol_versions().expect("the provider has the suites of both versions");
        let mut config = builder.with_no_client_auth().with_cert_resolver(certificate);
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        let threads = Builder::new_multi_thread().worker_threads(threads).thread_name("tls").build()?;
        Ok(Self { tls: TlsAcceptor::from(Arc::new(config)), threads: Some(threads) })
    }

    /// Nothing happens before the first read. So a connection that the gateway refuses closes at once, however busy the
    /// handshake threads are.
    pub fn accept(&self, stream: Socket) -> SecureStream {
        let new = |threads: &Runtime| State::New(threads.handle().clone(), Box::new(self.tls.accept(stream)));
        SecureStream(self.threads.as_ref().map_or(State::Failed, new))
    }
}

impl Drop for Acceptor {
    fn drop(&mut self) {
        // A task must not wait for threads.
        if let Some(threads) = self.threads.take() {
            threads.shutdown_background();
        }
    }
}

/// A client's connection whose first read waits for the handshake, so that the gateway's limits on time and number
/// apply to the handshake.
pub struct SecureStream(State);

enum State {
    New(Handle, Box<Accept<Socket>>),
    Handshake(JoinHandle<io::Result<Box<TlsStream<Socket>>>>),
    Open(Box<TlsStream<Socket>>),
    Failed,
}

impl Drop for SecureStream {
    fn drop(&mut self) {
        if let State::Handshake(handshake) = &self.0 {
            handshake.abort();
        }
    }
}

impl SecureStream {
    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut TlsStream<Socket>>>> {
        self.0 = match std::mem::replace(&mut self.0, State::Failed) {
            State::New(threads, handshake) => State::Handshake(threads.spawn(async { handshake.await.map(Box::new) })),
            begun => begun,
        };
        if let State::Handshake(handshake) = &mut self.0 {
            match ready!(Pin::new(handshake).poll(cx)).unwrap_or_else(|join_error| Err(join_error.into())) {
                Ok(stream) => self.0 = State::Open(stream),
                Err(error) => {
                    tracing::debug!(%error, "client TLS handshake failed");
                    self.0 = State::Failed;
                    return Poll::Ready(Err(error));
                }
            }
        }
        match &mut self.0 {
            State::Open(stream) => Poll::Ready(Ok(Pin::new(&mut **stream))),
            _ => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }
}

impl AsyncRead for SecureStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for SecureStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?.poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.0 {
            State::Open(stream) => Pin::new(&mut **stream).poll_shutdown(cx),
            // Without a completed handshake, there is nothing to shut down.
            _ => Poll::Ready(Ok(())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread::{ThreadId, current};

    use rustls::{ClientConfig, ClientConnection, RootCertStore};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    /// Has no certificate, and records the thread on which one was requested.
    #[derive(Debug, Default)]
    struct ThreadRecorder(RwLock<Option<ThreadId>>);

    impl ResolvesServerCert for ThreadRecorder {
        fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
            *self.0.write().unwrap() = Some(current().id());
            None
        }
    }

    async fn connected(acceptor: &Acceptor) -> (TcpStream, SecureStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, acceptor.accept(listener.accept().await.unwrap().0.into()))
    }

    #[test]
    fn a_certificate_is_valid_from_its_first_second_to_its_last() {
        let flaw = |seconds: u64| Validity { start: 10, end: 20 }.problem(Timestamp::from_millis(seconds * 1000));
        assert_eq!([9, 10, 20, 21].map(flaw), [Some("it is not valid yet"), None, None, Some("it has expired")]);
    }

    #[tokio::test]
    async fn a_handshake_is_no_work_for_the_thread_that_reads() {
        let recorder = Arc::new(ThreadRecorder::default());
        let acceptor = Acceptor::start(recorder.clone(), 1).unwrap();
        let (mut client, mut server) = connected(&acceptor).await;
        let config = ClientConfig::builder_with_provider(Arc::new(cryptography()));
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(RootCertStore::empty()).with_no_client_auth();
        let mut hello = Vec::new();
        let mut tls = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
        tls.write_tls(&mut hello).unwrap();
        client.write_all(&hello).await.unwrap();
        assert!(server.read_u8().await.is_err());
        assert_ne!(recorder.0.read().unwrap().unwrap(), current().id());
    }

    #[tokio::test]
    async fn a_silent_client_that_is_dropped_loses_its_socket() {
        let acceptor = Acceptor::start(Arc::new(ThreadRecorder::default()), 1).unwrap();
        let (mut client, mut server) = connected(&acceptor).await;
        assert!(futures_util::poll!(std::pin::pin!(server.read_u8())).is_pending());
        drop(server);
        assert_eq!(timeout(Duration::from_secs(10), client.read(&mut [0])).await.unwrap().unwrap(), 0);
    }

    #[tokio::test]
    async fn a_client_that_is_refused_loses_its_socket_while_the_threads_are_busy() {
        let acceptor = Acceptor::start(Arc::new(ThreadRecorder::default()), 1).unwrap();
        let (_frees, freed) = std::sync::mpsc::channel::<()>();
        acceptor.threads.as_ref().unwrap().spawn(async move { freed.recv() });
        let (mut client, server) = connected(&acceptor).await;
        drop(server);
        assert_eq!(timeout(Duration::from_secs(10), client.read(&mut [0])).await.unwrap().unwrap(), 0);
    }
}
