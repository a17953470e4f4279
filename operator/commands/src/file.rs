//! Writes and verifies the file of an export, whose format is [`cell_admin::users::lines`].

use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use cell_admin::input::{self, Input};
use cell_admin::users::lines::{Counts, FORMAT, Line, Tally};
use cell_types::UserId;
use operator_terminal::amount::counted;

/// Twice the largest response of the admin API, in which every line of an export arrives.
const LINE_LEN_MAX: u64 = 8 << 20;

/// Only the owner can read the file.
const MODE: u32 = 0o600;

pub(super) fn summary(Counts { devices, conversations, messages, .. }: Counts) -> String {
    [counted(devices, "device"), counted(conversations, "conversation"), counted(messages, "message")].join(", ")
}

pub(super) struct Writer {
    path: PathBuf,
    file: File,
}

impl Writer {
    /// Refuses to overwrite a file.
    pub(super) fn create(path: &Path) -> anyhow::Result<Self> {
        let file = OpenOptions::new().write(true).create_new(true).mode(MODE).open(path);
        Ok(Self { path: path.to_owned(), file: file.with_context(|| format!("failed to create {}", path.display()))? })
    }

    pub(super) fn write(&mut self, lines: &[u8]) -> anyhow::Result<()> {
        self.file.write_all(lines).with_context(|| format!("failed to write {}", self.path.display()))
    }

    pub(super) fn close(self) -> anyhow::Result<()> {
        self.file.sync_all().with_context(|| format!("failed to write {}", self.path.display()))
    }
}

/// Checks that the export is complete and unmodified, and returns its user and its counts.
pub(super) fn verify(path: &Path) -> anyhow::Result<(UserId, Counts)> {
    let file = Input::open(path).with_context(|| format!("failed to open {}", path.display()))?;
    read(BufReader::new(file)).with_context(|| format!("{} is not a complete export", path.display()))
}

fn read(mut file: impl BufRead) -> anyhow::Result<(UserId, Counts)> {
    let (mut tally, mut user, mut text) = (Tally::default(), None, Vec::new());
    for number in 1_u64.. {
        input::read_line(&mut file, &mut text, LINE_LEN_MAX)
            .with_context(|| format!("failed to read line {number}"))?;
        if text.is_empty() {
            bail!("the file is truncated: no `end` record after line {}", number - 1);
        }
        let line: Line<'_> = serde_json::from_slice(&text).with_context(|| format!("line {number} is corrupt"))?;
        match (&line, &user) {
            (Line::Export(header), None) if header.format > FORMAT => {
                bail!(
                    "the file has format {}, but this program reads up to {FORMAT}: use a newer version",
                    header.format
                )
            }
            (Line::Export(header), None) => user = Some(header.user.clone()),
            (Line::Export(_), Some(_)) | (_, None) => {
                bail!("line {number} is out of order: the `export` record must come first, and only once")
            }
            (Line::End(end), Some(user)) => {
                if *end != tally.end() {
                    bail!("the content does not match the counts or checksum in the `end` record");
                }
                if !text.ends_with(b"\n") || !file.fill_buf()?.is_empty() {
                    bail!("data follows the `end` record, or the final newline is missing");
                }
                return Ok((user.clone(), tally.counts));
            }
            _ => {}
        }
        tally.add(&line, &text);
    }
    bail!("the file has no `end` record")
}

#[cfg(test)]
mod tests {
    use cell_admin::users::lines::Header;
    use cell_types::Timestamp;

    use super::*;

    fn written() -> String {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("alice.jsonl");
        let mut writer = Writer::create(&path).unwrap();
        assert!(Writer::create(&path).is_err(), "nothing is written over");
        let (mut tally, mut lines) = (Tally::default(), Vec::new());
        let (user, at) = ("alice".parse().unwrap(), Timestamp::from_millis(7));
        tally.write(&Line::Export(Header { format: FORMAT, cluster: "local".into(), user, at }), &mut lines);
        for text in [r#"{"body":1.0e5}"#, r#"{"body":"é"}"#] {
            tally.write(&Line::Message(serde_json::from_str(text).unwrap()), &mut lines);
        }
        for line in [Line::Device, Line::Profile] {
            tally.write(&line(serde_json::from_str("{}").unwrap()), &mut lines);
        }
        tally.write(&Line::End(tally.end()), &mut lines);
        writer.write(&lines).unwrap();
        writer.close().unwrap();
        assert_eq!(verify(&path).unwrap().1.messages, 2);
        assert_eq!(verify(&path).unwrap().0.as_str(), "alice");
        std::fs::read_to_string(&path).unwrap()
    }

    #[test]
    fn bodies_are_kept_byte_for_byte() {
        let text = written();
        assert!(
            text.starts_with("{\"export\":{\"format\":1,") && text.contains("{\"message\":{\"body\":1.0e5}}\n"),
            "{text}"
        );
    }

    #[test]
    fn missing_changed_and_added_lines_are_detected() {
        let text = written();
        let check = |text: &str| read(text.as_bytes()).map_err(|error| format!("{error:#}"));
        assert!(check(&text).is_ok());
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        for cut in 0..text.len() {
            assert!(check(&text[..text.floor_char_boundary(cut)]).is_err(), "cut at {cut}");
        }
        for removed in 0..lines.len() {
            let rest: String = lines.iter().enumerate().filter(|(n, _)| *n != removed).map(|(_, line)| *line).collect();
            assert!(check(&rest).is_err(), "without line {removed}");
        }
        assert!(check(&text.replace("1.0e5", "1.0e6")).unwrap_err().contains("does not match the counts or checksum"));
        assert!(check(&format!("{text}{{}}\n")).unwrap_err().contains("follows"));
        assert!(check(&lines[..3].concat()).unwrap_err().contains("truncated"));
        assert!(check(&text.replace("\"format\":1", "\"format\":2")).unwrap_err().contains("newer version"));
    }

    #[test]
    fn an_endless_line_is_refused() {
        let error = format!("{:#}", verify(Path::new("/dev/zero")).unwrap_err());
        assert!(error.ends_with("line 1: the line is larger than the limit of 8 MiB"), "{error}");
    }
}
