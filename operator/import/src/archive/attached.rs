//! Finds and reads attached files. A record's path is only a key into the export's listing, and is never opened.

use std::fs;
use std::io::{self, Read};
use std::path::Path;

use super::{Archive, DEPTH_MAX, Entry, expands_too_much};
use crate::Error;
use crate::attachment::Source;
use crate::report::Reason;

impl Archive {
    /// If the export is a single file, adds these folders beside it. The rest of its folder may be unrelated, and stays out of reach.
    pub(crate) fn include_siblings(&mut self, folders: &[&str]) -> Result<(), Error> {
        if self.zip.is_some() || self.path.is_dir() {
            return Ok(());
        }
        let parent = self.path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let parent = parent.canonicalize().map_err(|error| Error::Read(parent.to_owned(), error))?;
        for name in folders {
            let folder = parent.join(name);
            if folder.is_dir() {
                self.list_folder(&folder, &format!("{name}/"), DEPTH_MAX - 1)?;
                self.roots.push(folder);
            }
        }
        Ok(())
    }

    /// The names of all files, JSON or not.
    pub(crate) fn all_names(&self) -> impl Iterator<Item = &str> {
        self.names().chain(self.others.keys().map(String::as_str))
    }

    /// Finds the file at `path`, which comes from a record. `folder` is empty or ends with `/`.
    pub(crate) fn attach(&mut self, folder: &str, path: &str) -> Result<Source, Reason> {
        let path = path.replace('\\', "/");
        let has_drive = path.as_bytes().get(1) == Some(&b':');
        if path.starts_with('/') || has_drive || path.split('/').any(|part| part == "..") {
            return Err(Reason::FileOutside);
        }
        let path = super::normalized(&format!("{folder}{}", path.trim_start_matches("./")));
        let size = match (self.files.get(&path).or(self.others.get(&path)), &mut self.zip) {
            (Some(Entry::Plain(file)), _) => {
                let file = file.canonicalize().map_err(|_| Reason::File)?;
                if !self.roots.iter().any(|root| file.starts_with(root)) {
                    return Err(Reason::FileOutside);
                }
                // Reading a pipe or a device might never end.
                fs::metadata(file).ok().filter(fs::Metadata::is_file).ok_or(Reason::FileUnreadable)?.len()
            }
            (Some(Entry::Zipped(index)), Some(zip)) => {
                let file = zip.by_index_raw(*index).map_err(|_| Reason::FileUnreadable)?;
                if file.is_symlink() {
                    return Err(Reason::FileOutside);
                }
                if self.attached.insert(*index) {
                    self.attached_len = self.attached_len.saturating_add(file.size());
                }
                file.size()
            }
            _ => return Err(Reason::File),
        };
        if size == 0 { Err(Reason::FileEmpty) } else { Ok(Source { path, size }) }
    }

    /// Refuses a zip file whose attached files expand too much. No file is read beyond the size that it declares.
    pub(crate) fn check_attached_len(&self) -> Result<(), Error> {
        if self.attached_len > self.expanded_len_max {
            let (file, why) = (self.path.display().to_string(), expands_too_much(self.expanded_len_max));
            return Err(Error::File { file, why });
        }
        Ok(())
    }

    pub(crate) fn read_attached(&mut self, source: &Source) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(usize::try_from(source.size).map_err(io::Error::other)?);
        self.reader(&source.path)?.1.take(source.size + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 != source.size {
            return Err(io::Error::other(format!("it does not have the expected {} bytes", source.size)));
        }
        Ok(bytes)
    }
}
