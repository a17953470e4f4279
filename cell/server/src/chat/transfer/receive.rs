//! Reads an upload's body: checks its length and pace, hashes it, and detects its type.

use std::time::Duration;

use axum::body::{Body, BodyDataStream, HttpBody};
use bytes::Bytes;
use cell_protocol::{ErrorCode, Failure};
use cell_types::{FileContent, MediaType};
use file_format::FileFormat;
use futures_util::StreamExt;
use ring::digest::{Context, SHA256};
use tokio::task::yield_now;
use tokio::time::timeout_at;

use super::pace::Pace;

/// S3 closes an upload that is idle for about as long.
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// Enough for the signatures of all served types, and for the document type of WebM.
const SIGNATURE_LEN: usize = 512;

pub(super) struct Receiver {
    body: BodyDataStream,
    size: u64,
    received: u64,
    pace: Pace,
    hash: Context,
    start: Vec<u8>,
}

impl Receiver {
    /// Refuses a wrong `Content-Length` without reading, so that a client that awaits `100 Continue` sends nothing.
    pub(super) fn new(body: Body, size: u64) -> Result<Self, Failure> {
        if let Some(len) = body.size_hint().exact().filter(|len| *len != size) {
            return Err(wrong_length(size, &len.to_string()));
        }
        let (pace, hash) = (Pace::begin(PAUSE_MAX), Context::new(&SHA256));
        Ok(Self { body: body.into_data_stream(), size, received: 0, pace, hash, start: Vec::new() })
    }

    /// `None` after exactly `size` bytes.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let refuse = |detail| Failure::new(ErrorCode::BadRequest, detail);
        let next = timeout_at(self.pace.deadline(self.received), self.body.next()).await;
        let next = next.map_err(|_| refuse(format!("the upload was too slow after {} bytes", self.received)))?;
        let next = next.transpose().map_err(|error| refuse(format!("failed to read the request body: {error}")))?;
        let Some(chunk) = next else {
            let is_complete = self.received == self.size;
            return if is_complete { Ok(None) } else { Err(wrong_length(self.size, &self.received.to_string())) };
        };
        self.received += chunk.len() as u64;
        if self.received > self.size {
            return Err(wrong_length(self.size, "more"));
        }
        self.start.extend(chunk.iter().take(SIGNATURE_LEN - self.start.len()));
        self.hash.update(&chunk);
        // A fast client always has another chunk ready, and chat runs on the same threads.
        yield_now().await;
        Ok(Some(chunk))
    }

    pub(super) fn finish(self, upload: u64) -> FileContent {
        let sha256 = self.hash.finish().as_ref().try_into().expect("a SHA-256 hash has 32 bytes");
        FileContent { upload, media_type: detect(&self.start), sha256 }
    }
}

fn wrong_length(size: u64, actual: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("the file was reserved with {size} bytes, but the body has {actual}"))
}

/// Only formats that cannot contain scripts are recognized, by their signatures.
fn detect(start: &[u8]) -> MediaType {
    match FileFormat::from_bytes(start) {
        FileFormat::PortableNetworkGraphics | FileFormat::AnimatedPortableNetworkGraphics => MediaType::Png,
        FileFormat::JointPhotographicExpertsGroup => MediaType::Jpeg,
        FileFormat::GraphicsInterchangeFormat => MediaType::Gif,
        FileFormat::Webp => MediaType::Webp,
        FileFormat::Av1ImageFileFormat => MediaType::Avif,
        FileFormat::Mpeg4Part14 | FileFormat::AppleItunesVideo => MediaType::Mp4,
        FileFormat::AppleQuicktime => MediaType::Quicktime,
        FileFormat::Webm => MediaType::Webm,
        FileFormat::Mpeg12AudioLayer3 | FileFormat::Id3v2 => MediaType::Mp3,
        FileFormat::AppleItunesAudio => MediaType::M4a,
        FileFormat::OggOpus | FileFormat::OggVorbis | FileFormat::OggFlac => MediaType::Ogg,
        FileFormat::WaveformAudio => MediaType::Wav,
        FileFormat::FreeLosslessAudioCodec => MediaType::Flac,
        FileFormat::AdvancedAudioCoding => MediaType::Aac,
        _ => MediaType::Other,
    }
}

#[cfg(test)]
mod tests {
    use data_encoding::HEXLOWER;
    use std::convert::Infallible;

    use futures_util::stream;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Sends one byte after each pause.
    fn trickle(bytes: &[u8], pause_s: u64) -> Body {
        Body::from_stream(stream::iter(bytes.to_vec()).then(move |byte| async move {
            sleep(Duration::from_secs(pause_s)).await;
            Ok::<_, Infallible>(vec![byte])
        }))
    }

    async fn receive(body: Body, size: u64) -> Result<FileContent, String> {
        let mut receiver = Receiver::new(body, size).map_err(|failure| failure.message)?;
        while receiver.next().await.map_err(|failure| failure.message)?.is_some() {}
        Ok(receiver.finish(1))
    }

    #[tokio::test(start_paused = true)]
    async fn the_type_comes_from_the_first_bytes_however_they_are_split() {
        for (bytes, expected) in [
            (&b"\x89PNG\r\n\x1a\n<script>"[..], MediaType::Png),
            (b"\xff\xd8\xff\xe0", MediaType::Jpeg),
            (b"GIF87a", MediaType::Gif),
            (b"GIF89a", MediaType::Gif),
            (b"RIFF\0\0\0\0WEBPVP8 ", MediaType::Webp),
            (b"RIFF\0\0\0\0WAVEfmt ", MediaType::Wav),
            (b"\0\0\0\x18ftypisom\0\0\x02\0isomiso2", MediaType::Mp4),
            (b"\0\0\0\x18ftypM4A \0\0\x02\0M4A isom", MediaType::M4a),
            (b"\x1a\x45\xdf\xa3\x87\x42\x82\x84webm", MediaType::Webm),
            (b"ID3\x04\0\0\0\0\0\0", MediaType::Mp3),
            (b"GIF is a format", MediaType::Other),
            (b"\x89PNG", MediaType::Other),
            (b"<svg xmlns='http://www.w3.org/2000/svg'/>", MediaType::Other),
        ] {
            assert_eq!(receive(trickle(bytes, 0), bytes.len() as u64).await.unwrap().media_type, expected, "{bytes:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_has_exactly_the_reserved_size() {
        let hash = HEXLOWER.encode(&receive(trickle(b"abc", 1), 3).await.unwrap().sha256);
        assert_eq!(hash, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
        for (body, ending) in
            [(Body::from("ab"), "has 2"), (trickle(b"ab", 0), "has 2"), (trickle(b"abcd", 0), "has more")]
        {
            assert!(receive(body, 3).await.unwrap_err().ends_with(ending), "{ending}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_that_stalls_or_trickles_is_ended() {
        for (pause_s, ended_after_s) in [(21, 20), (7, 60)] {
            let began = Instant::now();
            assert!(receive(trickle(&[0; 100], pause_s), 100).await.unwrap_err().contains("too slow"));
            assert_eq!(began.elapsed().as_secs(), ended_after_s);
        }
    }
}
