//! Attachments. A command yields a signed path, and the bytes stream over HTTP to or from the gateway that the session uses.

use cell_protocol::limits::FILES_PER_MESSAGE_MAX;
use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, FileId, FileName, Timestamp};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;

use crate::body::to_body;
use crate::client::{Client, SendHandle, closed};
use crate::error::Error;
use crate::session::with_files;
use crate::shell::{Gateway, Request};
use crate::target::SendTarget;
use crate::transfer_error::TransferError;
use cell_protocol::FileReference;

/// The progress of a transfer, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub transferred: u64,
    pub total: u64,
}

/// A file that awaits its bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reservation {
    pub conversation: ConversationId,
    pub id: FileId,
    pub name: String,
    pub size: u64,
    /// An upload must start before this time.
    pub exp: Timestamp,
    path: String,
}

/// A file that can be attached with [`Client::send_files`] within 24 hours.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UploadedFile {
    pub conversation: ConversationId,
    pub id: FileId,
    pub name: String,
    pub size: u64,
    /// Detected by the server: that of a PNG, JPEG, GIF or WebP image, otherwise `application/octet-stream`.
    pub media_type: String,
    /// In hexadecimal.
    pub sha256: String,
}

impl UploadedFile {
    /// The entry for the `files` array of a message's body.
    pub fn reference(&self) -> FileReference {
        FileReference::new(self.id, self.name.clone())
    }
}

/// A file that can be downloaded.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Download {
    pub id: FileId,
    pub name: String,
    pub size: u64,
    pub media_type: String,
    /// An absolute URL that needs no credentials and supports `Range`. Anyone who has it can read the file until `exp`.
    pub url: String,
    pub exp: Timestamp,
}

/// The response to an upload.
#[derive(Deserialize)]
struct Stored {
    #[serde(rename = "type")]
    media_type: String,
    sha256: String,
}

/// These need the [feature](Client::features) `files`.
///
/// Transfers stream in constant memory, and fail after 60 seconds without progress. **Drop the future to cancel one**, for example in
/// `tokio::select!`; that closes its connection.
impl Client {
    /// Reserves a file and uploads exactly `size` bytes from `source`.
    ///
    /// A user can have 32 unattached files per conversation, including failed uploads. To retry without using another one, call
    /// [`Self::reserve_file`] and [`Self::upload_reserved`] instead.
    ///
    /// # Errors
    /// As for those two methods.
    pub async fn upload(
        &self,
        to: impl Into<SendTarget>,
        name: &str,
        size: u64,
        source: impl AsyncRead + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<UploadedFile, TransferError> {
        let reservation = self.reserve_file(to, name, size).await?;
        self.upload_reserved(&reservation, source, progress).await
    }

    /// Reserves a file of at least one byte. Its name has 1 to 255 bytes, without control characters or slashes.
    ///
    /// # Errors
    /// [`TransferError::InvalidName`], or [`TransferError::Command`], for example if the file is too large.
    pub async fn reserve_file(
        &self,
        to: impl Into<SendTarget>,
        name: &str,
        size: u64,
    ) -> Result<Reservation, TransferError> {
        let checked =
            name.parse::<FileName>().map_err(|error| TransferError::InvalidName { why: error.to_string() })?;
        match self.query(Command::Upload { to: to.into().into(), name: checked, size }).await? {
            Answer::Upload { conversation, file, url, exp } => {
                Ok(Reservation { conversation, id: file, name: name.to_owned(), size, exp, path: url })
            }
            _ => Err(Error::UnexpectedAnswer.into()),
        }
    }

    /// Discards a file that this user has reserved and will not attach, which frees its place among the 32 of a conversation.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn release_file(&self, conversation: ConversationId, file: FileId) -> Result<(), Error> {
        self.execute(Command::Release { conversation: Ok(conversation), file }).await
    }

    /// Uploads the bytes of a reserved file. After a [temporary](TransferError::is_temporary) error, repeat it with the same bytes.
    ///
    /// # Errors
    /// [`TransferError::WrongSize`] and [`TransferError::Read`] concern `source`. The others concern the server.
    pub async fn upload_reserved(
        &self,
        reservation: &Reservation,
        source: impl AsyncRead + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<UploadedFile, TransferError> {
        let Reservation { conversation, id, name, size, exp: _, path } = reservation.clone();
        // Waits for a connection, which may lead to another gateway than at the reservation.
        self.ping().await?;
        let gateway = self.gateway().await?;
        let response = gateway.put(&gateway.url(&path)?, size, source, progress).await?;
        let Stored { media_type, sha256 } = serde_json::from_slice(&response)
            .map_err(|error| TransferError::InvalidResponse { why: error.to_string() })?;
        Ok(UploadedFile { conversation, id, name, size, media_type, sha256 })
    }

    /// Like [`Self::send`] or, with `re`, [`Self::reply`], and binds up to 10 uploaded files to the message. The outbox keeps them.
    ///
    /// Recipients learn of the files only from the body, so list each [`UploadedFile::reference`] in its array `files`.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn send_files<T: Serialize + ?Sized>(
        &self,
        to: impl Into<SendTarget>,
        re: Option<Cseq>,
        body: &T,
        files: &[FileId],
    ) -> Result<SendHandle, Error> {
        if files.len() > FILES_PER_MESSAGE_MAX {
            return Err(Error::Body { why: format!("a message has at most {FILES_PER_MESSAGE_MAX} files") });
        }
        self.enqueue(to.into(), with_files(to_body(body)?, files), re).await
    }

    /// A file's details, and a URL that serves it for five minutes.
    ///
    /// # Errors
    /// [`TransferError::Command`]: the refusal is `not_found` if the user cannot see the file's message.
    pub async fn download_url(&self, conversation: ConversationId, file: FileId) -> Result<Download, TransferError> {
        match self.query(Command::Download { conversation: Ok(conversation), file }).await? {
            Answer::File { file, name, size, media_type, url, exp } => {
                let url = self.gateway().await?.url(&url)?;
                Ok(Download { id: file, name: name.as_str().to_owned(), size, media_type, url, exp })
            }
            _ => Err(Error::UnexpectedAnswer.into()),
        }
    }

    /// Writes a file's bytes to `destination`, and flushes it. After an error, `destination` may hold a part of them.
    ///
    /// # Errors
    /// As for [`Self::download_url`]. [`TransferError::Write`] concerns `destination`, and the others concern the server.
    pub async fn download(
        &self,
        conversation: ConversationId,
        file: FileId,
        destination: impl AsyncWrite + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<Download, TransferError> {
        let download = self.download_url(conversation, file).await?;
        self.gateway().await?.get(&download.url, download.size, destination, progress).await?;
        Ok(download)
    }

    async fn gateway(&self) -> Result<Gateway, Error> {
        let (reply, gateway) = oneshot::channel();
        self.request(Request::Gateway { reply }).await?;
        gateway.await.map_err(|_| closed())
    }
}
