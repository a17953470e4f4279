//! Maps the user ids of an export to those of the cluster.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::Read;

use cell_types::UserId;

use crate::{Error, Options, json};

/// Room for about a million users.
const MAP_LEN_MAX: u64 = 64 << 20;

/// Leaves room for the export's id within the 128 bytes of a user id or a group key.
const PREFIX_LEN_MAX: usize = 64;

pub(crate) struct UserIds {
    prefix: String,
    /// Each with whether the export has it.
    map: BTreeMap<String, (UserId, Cell<bool>)>,
}

impl UserIds {
    pub(crate) fn new(options: &Options) -> Result<Self, Error> {
        let prefix = options.prefix.clone();
        if prefix.len() > PREFIX_LEN_MAX || prefix.contains(char::is_control) {
            return Err(Error::Usage(format!(
                "--prefix can have at most {PREFIX_LEN_MAX} bytes and no control characters"
            )));
        }
        let Some(path) = &options.user_map else { return Ok(Self { prefix, map: BTreeMap::new() }) };
        let mut bytes = Vec::new();
        crate::archive::open_regular(path)
            .and_then(|file| file.take(MAP_LEN_MAX + 1).read_to_end(&mut bytes))
            .map_err(|error| Error::Read(path.clone(), error))?;
        let map = if bytes.len() as u64 > MAP_LEN_MAX {
            Err("it has more than 64 MiB".to_owned())
        } else {
            json::file(&bytes).and_then(|map: BTreeMap<String, String>| {
                let entry = |(id, user): (&String, &String)| {
                    let user = user.trim().parse().map_err(|error| format!("{id:?}: {error}"))?;
                    Ok((id.trim().to_owned(), (user, Cell::new(false))))
                };
                map.iter().map(entry).collect()
            })
        };
        let map = map.map_err(|why| Error::File {
            file: path.display().to_string(),
            why: format!("expected a JSON object that maps ids to user ids: {why}"),
        })?;
        Ok(Self { prefix, map })
    }

    pub(crate) fn user(&self, id: &str) -> Result<UserId, String> {
        match self.map.get(id) {
            Some((user, is_used)) => {
                is_used.set(true);
                Ok(user.clone())
            }
            None if id.is_empty() => Err("a user id is empty".to_owned()),
            None => format!("{}{id}", self.prefix).parse().map_err(|error| format!("user {id:?}: {error}")),
        }
    }

    pub(crate) fn is_mapped(&self, id: &str) -> bool {
        self.map.contains_key(id)
    }

    /// After the export was read: a warning about the map's ids that it lacks, or an error if it lacks all.
    pub(crate) fn check_map(&self) -> Result<Option<String>, Error> {
        let unused: Vec<_> = self.map.iter().filter(|(_, (_, is_used))| !is_used.get()).map(|(id, _)| id).collect();
        let shown = format!("{:?}", &unused[..unused.len().min(10)]);
        match unused.len() {
            0 => Ok(None),
            all if all == self.map.len() => Err(Error::Usage(format!(
                "--user-map matches no user of the export: its keys must be ids such as U012AB3CD or user123, and start with {shown}"
            ))),
            count => Ok(Some(format!("the export lacks {count} of the ids in --user-map, such as {shown}"))),
        }
    }

    /// The key by which a later run finds the group again.
    pub(crate) fn group_key(&self, source: &str, id: &str) -> String {
        format!("{}{source}-{id}", self.prefix)
    }
}
