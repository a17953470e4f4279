//! The files of an export, which is a zip file, a folder or a single file. Nothing is extracted to disk.

mod attached;

use std::collections::{BTreeMap, HashSet};
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use icu_normalizer::ComposingNormalizerBorrowed;
use operator_terminal::amount;
use serde_json::value::RawValue;
use zip::ZipArchive;

use crate::Error;

/// A file is parsed in memory.
const FILE_LEN_MAX: u64 = 2 << 30;

/// The text of all messages stays in memory.
const TOTAL_LEN_MAX: u64 = 16 << 30;

/// Real exports expand about tenfold, zip bombs a thousandfold.
const EXPANSION_MAX: u64 = 200;

/// Any zip file may expand to this size.
const EXPANDED_LEN_FREE: u64 = 256 << 20;

/// Slack writes one file per conversation and day.
const FILES_MAX: usize = 2_000_000;

/// Levels of folders that are searched. It also ends a loop of symbolic links.
const DEPTH_MAX: usize = 6;

/// Messages, attached files and reactions. Each takes a few hundred bytes of memory.
const RECORDS_MAX: usize = 100_000_000;

/// A zip file may have this many, or one for every few of its bytes.
const RECORDS_FREE: usize = 500_000;
const ZIPPED_RECORD_LEN_MIN: u64 = 4;

#[derive(Debug, Default)]
pub(crate) struct Archive {
    path: PathBuf,
    zip: Option<ZipArchive<BufReader<File>>>,
    /// The JSON files, by their paths in the export, with `/` between folders.
    files: BTreeMap<String, Entry>,
    /// Files that can only be attachments.
    others: BTreeMap<String, Entry>,
    /// A name that two files have after normalization.
    ambiguous: Option<String>,
    /// Canonical paths. An attachment on disk must be in one of these folders, also after its symbolic links are resolved.
    roots: Vec<PathBuf>,
    /// The zip entries that are attached to a message, and the sum of their sizes.
    attached: HashSet<usize>,
    attached_len: u64,
    expanded_len_max: u64,
    total_len_max: u64,
    total_len: u64,
    records_max: usize,
    records: usize,
}

#[derive(Debug)]
enum Entry {
    Plain(PathBuf),
    Zipped(usize),
}

impl Archive {
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        let failed = |error| Error::Read(path.to_owned(), error);
        let mut archive =
            Self { path: path.to_owned(), total_len_max: TOTAL_LEN_MAX, records_max: RECORDS_MAX, ..Self::default() };
        let metadata = fs::metadata(path).map_err(failed)?;
        if metadata.is_dir() {
            archive.roots.push(path.canonicalize().map_err(failed)?);
            archive.list_folder(path, "", DEPTH_MAX)?;
        } else if is_zip(path).map_err(failed)? {
            archive.list_zip().map_err(|error| Error::Zip(path.to_owned(), error))?;
            archive.records_max = ((metadata.len() / ZIPPED_RECORD_LEN_MIN) as usize).clamp(RECORDS_FREE, RECORDS_MAX);
            archive.expanded_len_max = metadata.len().saturating_mul(EXPANSION_MAX).max(EXPANDED_LEN_FREE);
            archive.total_len_max = archive.expanded_len_max.min(TOTAL_LEN_MAX);
        } else {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            archive.files.insert(normalized(&name), Entry::Plain(path.to_owned()));
        }
        archive.check_count()?;
        Ok(archive)
    }

    fn list_folder(&mut self, folder: &Path, prefix: &str, depth: usize) -> Result<(), Error> {
        let failed = |error| Error::Read(folder.to_owned(), error);
        for entry in fs::read_dir(folder).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let (path, name) = (entry.path(), format!("{prefix}{}", entry.file_name().to_string_lossy()));
            if path.is_dir() {
                if depth > 0 && !is_hidden(&name) {
                    self.list_folder(&path, &format!("{name}/"), depth - 1)?;
                }
            } else {
                self.add(name, Entry::Plain(path));
                self.check_count()?;
            }
        }
        Ok(())
    }

    fn list_zip(&mut self) -> zip::result::ZipResult<()> {
        let mut zip = ZipArchive::new(BufReader::new(File::open(&self.path)?))?;
        for index in 0..zip.len() {
            let file = zip.by_index_raw(index)?;
            // Some zip files have UTF-8 names without the UTF-8 flag, and those from Windows can have backslashes.
            let name = match str::from_utf8(file.name_raw()) {
                Ok(name) => name.replace('\\', "/"),
                Err(_) => file.name()?.replace('\\', "/"),
            };
            if !name.ends_with('/') {
                self.add(name, Entry::Zipped(index));
            }
        }
        self.zip = Some(zip);
        Ok(())
    }

    fn add(&mut self, name: String, entry: Entry) {
        let listing = if is_wanted(&name) { &mut self.files } else { &mut self.others };
        if listing.insert(normalized(&name), entry).is_some() && !is_hidden(&name) {
            self.ambiguous = Some(name);
        }
    }

    fn check_count(&self) -> Result<(), Error> {
        if let Some(file) = self.ambiguous.clone() {
            return Err(Error::File {
                file,
                why: "two files have this name, in different forms of Unicode; remove one".to_owned(),
            });
        }
        if self.files.len().max(self.others.len()) > FILES_MAX {
            let why = format!("an export can have at most {FILES_MAX} JSON files, and as many other files");
            return Err(Error::File { file: self.path.display().to_string(), why });
        }
        Ok(())
    }

    /// The names of the JSON files, in alphabetical order.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }

    /// The folders nearest to the top that have one of these files. Each is empty or ends with `/`.
    pub(crate) fn folders_with(&self, files: &[&str]) -> Vec<String> {
        let matches = self.names().map(split).filter(|(_, file)| files.contains(file));
        let mut folders: Vec<_> = matches.map(|(folder, _)| folder.to_owned()).collect();
        let depth = |folder: &String| folder.matches('/').count();
        let top = folders.iter().map(depth).min();
        folders.retain(|folder| Some(depth(folder)) == top);
        folders.dedup();
        folders
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.files.contains_key(name)
    }

    /// The inner error concerns only this file. The outer one means that the export is too large.
    pub(crate) fn read(&mut self, name: &str) -> Result<Result<Vec<u8>, String>, Error> {
        let len_max = FILE_LEN_MAX.min(self.total_len_max - self.total_len);
        let mut bytes = Vec::new();
        // The size that a zip entry declares only allows an early refusal. The limit applies to the bytes that it really yields.
        let read = self.reader(name).and_then(|(declared, reader)| {
            if declared > len_max { Ok(declared) } else { Ok(reader.take(len_max + 1).read_to_end(&mut bytes)? as u64) }
        });
        let len = *read.as_ref().unwrap_or(&(bytes.len() as u64));
        if len > len_max {
            return Err(Error::File { file: name.to_owned(), why: self.limit(len) });
        }
        self.total_len += len;
        Ok(read.map(|_| bytes).map_err(|error| error.to_string()))
    }

    /// The elements of a list. Beyond the export's limit some are missing, and [`Self::check_records`] fails.
    pub(crate) fn records<'a>(&mut self, list: &'a RawValue) -> Result<Vec<&'a RawValue>, String> {
        let records = crate::json::elements(list, (self.records_max + 1).saturating_sub(self.records))?;
        self.records += records.len();
        Ok(records)
    }

    /// Counts the parts of a record.
    pub(crate) fn count_records(&mut self, count: usize) -> Result<(), String> {
        self.records += count;
        self.check_records().map_err(|error| error.to_string())
    }

    pub(crate) fn check_records(&self) -> Result<(), Error> {
        if self.records <= self.records_max {
            return Ok(());
        }
        let advice =
            if self.records_max < RECORDS_MAX { "if you trust it, unpack it" } else { "export a shorter period" };
        let why = format!("this export can have at most {} messages, files and reactions; {advice}", self.records_max);
        Err(Error::File { file: self.path.display().to_string(), why })
    }

    fn reader(&mut self, name: &str) -> io::Result<(u64, Box<dyn Read + '_>)> {
        match (self.files.get(name).or(self.others.get(name)), &mut self.zip) {
            (Some(Entry::Plain(path)), _) => Ok((fs::metadata(path)?.len(), Box::new(open_regular(path)?))),
            (Some(Entry::Zipped(index)), Some(zip)) => {
                let file = zip.by_index(*index)?;
                Ok((file.size(), Box::new(file)))
            }
            _ => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn limit(&self, len: u64) -> String {
        if len > FILE_LEN_MAX {
            "a file can have at most 2 GiB; export a shorter period".to_owned()
        } else if self.total_len_max == TOTAL_LEN_MAX {
            "the files of an export can have at most 16 GiB in all; export a shorter period".to_owned()
        } else {
            expands_too_much(self.total_len_max)
        }
    }
}

fn expands_too_much(len_max: u64) -> String {
    let limit = amount::bytes(len_max);
    format!("this zip file may expand to at most {limit}; if you trust it, unpack it and import the folder")
}

/// The folder, with its final `/`, and the file's own name.
pub(crate) fn split(name: &str) -> (&str, &str) {
    name.split_at(name.rfind('/').map_or(0, |slash| slash + 1))
}

/// macOS decomposes the names of files.
pub(crate) fn normalized(name: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(name).into_owned()
}

/// Opening or reading a pipe or a device might never end.
pub(crate) fn open_regular(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() { File::open(path) } else { Err(io::Error::other("it is not a regular file")) }
}

fn is_zip(path: &Path) -> io::Result<bool> {
    let mut start = Vec::new();
    open_regular(path)?.take(2).read_to_end(&mut start)?;
    Ok(start == b"PK")
}

fn is_wanted(name: &str) -> bool {
    name.ends_with(".json") && !is_hidden(name)
}

/// macOS adds such files to the zip files that it makes.
fn is_hidden(name: &str) -> bool {
    name.split('/').any(|part| part == "__MACOSX" || part.starts_with("._") || part == ".git")
}
