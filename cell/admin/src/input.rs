//! Reads the files that an administrator passes to a command or a replica, each within a limit.
//!
//! A path can name anything: a huge file, `/dev/zero` or a pipe. Pipes are supported, for `<(command)` and `/dev/stdin`, but one that
//! delivers nothing is refused. The errors do not name the path; the caller does.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, ErrorKind, Read};
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::OFlags;

/// A key or token. A generated one has 64 bytes.
pub const SECRET_LEN_MAX: u64 = 64 << 10;

/// Push settings, key sets and certificates: the most that a Kubernetes Secret or ConfigMap holds.
pub const SETTINGS_LEN_MAX: u64 = 1 << 20;

/// A script may start the writer of a named pipe just after its reader.
const WRITER_WAIT_MAX: Duration = Duration::from_secs(1);

/// Enough for `<(kubectl get ...)` to reach its API server.
const DATA_WAIT_MAX: Duration = Duration::from_secs(5);

/// A pipe buffers 64 KiB, so this still allows about 60 MB/s.
const POLL_PERIOD: Duration = Duration::from_millis(1);

/// The whole file, unless it has more than `len_max` bytes.
pub fn read(path: &Path, len_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    Input::open(path)?.take(len_max + 1).read_to_end(&mut bytes)?;
    check_len("file", &bytes, len_max)?;
    Ok(bytes)
}

/// As [`read`], for UTF-8 text. A byte order mark is dropped.
pub fn read_text(path: &Path, len_max: u64) -> io::Result<String> {
    let text = String::from_utf8(read(path, len_max)?)
        .map_err(|_| io::Error::new(ErrorKind::InvalidData, "the file is not UTF-8 text"))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// Replaces `line` with the next line and its newline, unless they have more than `len_max` bytes. It is empty at the end of the input.
pub fn read_line(input: &mut impl BufRead, line: &mut Vec<u8>, len_max: u64) -> io::Result<()> {
    line.clear();
    input.take(len_max + 1).read_until(b'\n', line)?;
    check_len("line", line, len_max)
}

/// Refuses a `what`, such as a file or a line, that has more than `len_max` bytes.
pub fn check_len(what: &str, bytes: &[u8], len_max: u64) -> io::Result<()> {
    if bytes.len() as u64 <= len_max {
        return Ok(());
    }
    let limit = match len_max.trailing_zeros() {
        20.. => format!("{} MiB", len_max >> 20),
        10.. => format!("{} KiB", len_max >> 10),
        _ => format!("{len_max} bytes"),
    };
    Err(io::Error::new(ErrorKind::FileTooLarge, format!("the {what} is larger than the limit of {limit}")))
}

/// An open file whose reads never wait indefinitely.
pub struct Input {
    file: File,
    /// A pipe that has delivered nothing yet. Until a writer opens it, reading it looks like the end of the file.
    awaits_writer: bool,
}

impl Input {
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path)?;
        Ok(Self { awaits_writer: file.metadata()?.file_type().is_fifo(), file })
    }
}

impl Read for Input {
    #[expect(clippy::disallowed_methods, reason = "the wait for a pipe is real time, and no simulation reads files")]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let start = Instant::now();
        loop {
            let wait_max = match self.file.read(buffer) {
                Ok(0) if self.awaits_writer && !buffer.is_empty() => WRITER_WAIT_MAX,
                Err(error) if error.kind() == ErrorKind::WouldBlock => DATA_WAIT_MAX,
                result => return result.inspect(|len| self.awaits_writer &= *len == 0),
            };
            if start.elapsed() >= wait_max {
                let message =
                    format!("the file is a pipe or device that delivered no data for {} s", wait_max.as_secs());
                return Err(io::Error::new(ErrorKind::TimedOut, message));
            }
            std::thread::sleep(POLL_PERIOD);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use rustix::fs::{CWD, Mode, mkfifoat};

    use super::*;

    fn pipe() -> (tempfile::TempDir, PathBuf) {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("pipe");
        mkfifoat(CWD, &path, Mode::RUSR | Mode::WUSR).unwrap();
        (temp, path)
    }

    #[test]
    fn a_file_is_read_up_to_its_limit_and_an_endless_one_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "12345").unwrap();
        assert_eq!(read_text(file.path(), 5).unwrap(), "12345");
        assert_eq!(read(file.path(), 4).unwrap_err().to_string(), "the file is larger than the limit of 4 bytes");
        let endless = read(Path::new("/dev/zero"), SECRET_LEN_MAX).unwrap_err();
        assert_eq!(endless.to_string(), "the file is larger than the limit of 64 KiB");
    }

    #[test]
    fn a_line_is_read_up_to_its_limit() {
        let (mut input, mut line) = (&b"123\n1234\n"[..], Vec::new());
        read_line(&mut input, &mut line, 4).unwrap();
        assert_eq!(line, b"123\n");
        assert_eq!(read_line(&mut input, &mut line, 4).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a pipe needs a concurrent writer")]
    fn a_pipe_is_read_to_its_end() {
        let (_temp, path) = pipe();
        let writer = std::thread::spawn({
            let path = path.clone();
            move || std::fs::write(path, vec![7; 200_000]).unwrap()
        });
        assert_eq!(read(&path, SETTINGS_LEN_MAX).unwrap(), vec![7; 200_000]);
        writer.join().unwrap();
    }

    #[test]
    fn a_pipe_without_a_writer_or_with_a_silent_one_is_refused() {
        let (_temp, path) = pipe();
        assert!(read(&path, 9).unwrap_err().to_string().ends_with("no data for 1 s"));
        let _writer = OpenOptions::new().read(true).write(true).open(&path).unwrap();
        assert!(read(&path, 9).unwrap_err().to_string().ends_with("no data for 5 s"));
    }
}
