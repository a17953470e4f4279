//! Finds the pages of a redb file that a commit uses, and zeroes the rest of the file.
//!
//! redb neither zeroes nor lists its free pages, so this reads the trees as redb's design document specifies them for file format 3.
//! Every page must have the checksum that its parent records. A file that this module misreads is therefore refused, and not changed.

use std::collections::HashSet;
use std::io;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_128;

use crate::seams::OpenFile;

const PAGE_LEN: u64 = 4_096;
const FILE_FORMAT: u8 = 3;
const LEAF: u8 = 1;
const BRANCH: u8 = 2;
const NORMAL_TABLE: u8 = 3;

const SETTLING_COMMITS_MAX: usize = 4;

/// The roots of the newest commit.
pub(crate) struct Commit {
    /// The bytes of a region's header, and of the whole region.
    region: (u64, u64),
    number: u128,
    user: Option<Link>,
    system: Option<Link>,
}

/// A page number and the page's checksum.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Link(u64, u128);

/// The lengths of a tree's keys and values, if they are fixed.
#[derive(Clone, Copy)]
struct Tree {
    key: Option<usize>,
    value: Option<usize>,
    /// Its values are the roots of tables.
    has_tables: bool,
}

const TABLES: Tree = Tree { key: None, value: None, has_tables: true };

/// The blocks of a file that any of the marked commits uses.
pub(crate) struct UsedPages {
    file: Box<dyn OpenFile>,
    blocks: Vec<u64>,
    /// Branches below which everything is marked.
    finished: HashSet<Link>,
}

impl UsedPages {
    pub(crate) fn new(file: Box<dyn OpenFile>) -> Self {
        Self { file, blocks: Vec::new(), finished: HashSet::new() }
    }

    /// No commit may be in progress.
    pub(crate) fn newest_commit(&self) -> io::Result<Commit> {
        let header = self.read(0..PAGE_LEN)?;
        let [page_len, header_pages, data_pages] = [12, 16, 20].map(|at| number(&header, at, 4).map(|it| it as u64));
        let (header_len, slot) = (header_pages? * PAGE_LEN, &header[64 + 128 * usize::from(header[9] & 1)..][..128]);
        if page_len? != PAGE_LEN || slot[0] != FILE_FORMAT || xxh3_128(&slot[..112]) != number(slot, 112, 16)? {
            return Err(unknown());
        }
        let region = (header_len, header_len + data_pages? * PAGE_LEN);
        Ok(Commit { region, number: number(slot, 104, 8)?, user: root(slot, 1, 8)?, system: root(slot, 2, 40)? })
    }

    /// Marks the tables' pages, and zeroes the unused end of each. A read transaction must keep the commit.
    pub(crate) fn mark_tables(&mut self, commit: &Commit, go_on: &dyn Fn() -> io::Result<()>) -> io::Result<()> {
        commit.user.map_or(Ok(()), |link| self.mark(commit, link, TABLES, go_on))
    }

    /// Zeroes the next `count` unused blocks from the block `first` on. Returns where to continue.
    ///
    /// Nothing else may commit meanwhile, and every read transaction must show the newest tables.
    pub(crate) fn zero_unused(
        &mut self,
        (first, count): (u64, usize),
        commit_nothing: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<Option<u64>> {
        let commit = self.settle(commit_nothing)?;
        for link in [commit.user, commit.system].into_iter().flatten() {
            self.mark(&commit, link, TABLES, &|| Ok(()))?;
        }
        let (header_len, region_len) = commit.region;
        let is_free = |block: &u64| !self.is_marked(*block) && (block - 1) * PAGE_LEN % region_len >= header_len;
        let mut free = (first.max(1)..self.file.len()? / PAGE_LEN).filter(is_free);
        for block in free.by_ref().take(count) {
            self.zero(block * PAGE_LEN, &self.read(block * PAGE_LEN..(block + 1) * PAGE_LEN)?)?;
        }
        self.file.sync_data()?;
        Ok(free.next())
    }

    /// After a commit that frees pages, redb makes another in memory, whose pages the header does not name. It takes a number too.
    /// Two empty commits with consecutive numbers show that nothing is left to free.
    fn settle(&self, commit_nothing: &dyn Fn() -> io::Result<()>) -> io::Result<Commit> {
        let next = || commit_nothing().and_then(|()| self.newest_commit());
        let mut before = next()?;
        for _ in 0..SETTLING_COMMITS_MAX {
            let after = next()?;
            if after.number == before.number + 1 {
                return Ok(after);
            }
            before = after;
        }
        Err(io::Error::other("the state file keeps changing"))
    }

    fn mark(&mut self, commit: &Commit, link: Link, tree: Tree, go_on: &dyn Fn() -> io::Result<()>) -> io::Result<()> {
        if self.finished.contains(&link) {
            return Ok(());
        }
        go_on()?;
        let place = commit.place(link);
        let page = self.read(place.clone())?;
        let (used, children) = if page[0] == BRANCH { branch(&page, tree)? } else { leaf(&page, tree)? };
        if page.get(..used).map(xxh3_128) != Some(link.1) {
            return Err(unknown());
        }
        self.zero(place.start + used as u64, &page[used..])?;
        self.set_marks(place);
        for (child, of) in children {
            self.mark(commit, child, of, go_on)?;
        }
        self.finished.extend((page[0] == BRANCH).then_some(link));
        Ok(())
    }

    /// Writes nothing if the bytes are zero already, so that a hole stays one.
    fn zero(&self, offset: u64, present: &[u8]) -> io::Result<()> {
        let len = present.iter().rposition(|byte| *byte != 0);
        len.map_or(Ok(()), |last| self.file.write(offset, &vec![0; last + 1]))
    }

    fn read(&self, place: Range<u64>) -> io::Result<Vec<u8>> {
        if place.end > self.file.len()? {
            return Err(unknown());
        }
        let mut bytes = vec![0; (place.end - place.start) as usize];
        self.file.read(place.start, &mut bytes).map(|()| bytes)
    }

    fn set_marks(&mut self, place: Range<u64>) {
        self.blocks.resize(self.blocks.len().max((place.end / PAGE_LEN).div_ceil(64) as usize), 0);
        for block in place.start / PAGE_LEN..place.end / PAGE_LEN {
            self.blocks[(block / 64) as usize] |= 1 << (block % 64);
        }
    }

    fn is_marked(&self, block: u64) -> bool {
        self.blocks.get((block / 64) as usize).is_some_and(|word| word >> (block % 64) & 1 == 1)
    }
}

impl Commit {
    fn place(&self, Link(page, _): Link) -> Range<u64> {
        let (order, region) = (page >> 59, page >> 20 & 0xf_ffff);
        let (index, len) = (page & (0xf_ffff >> order), PAGE_LEN << order);
        let start = PAGE_LEN + region * self.region.1 + self.region.0 + index * len;
        start..start + len
    }
}

/// The bytes that a page uses, and the pages that it refers to.
type Parsed = (usize, Vec<(Link, Tree)>);

fn branch(page: &[u8], tree: Tree) -> io::Result<Parsed> {
    let keys = count(page)?;
    let (numbers, key_ends) = (8 + 16 * (keys + 1), 8 + 24 * (keys + 1));
    let used = tree.key.map_or_else(|| offset(page, key_ends + 4 * (keys - 1)), |len| Ok(key_ends + len * keys))?;
    let child = |n| Ok((Link(number(page, numbers + 8 * n, 8)? as u64, number(page, 8 + 16 * n, 16)?), tree));
    Ok((used, (0..=keys).map(child).collect::<io::Result<_>>()?))
}

fn leaf(page: &[u8], tree: Tree) -> io::Result<Parsed> {
    let pairs = count(page).ok().filter(|_| page[0] == LEAF).ok_or_else(unknown)?;
    let ends_len = |fixed: Option<usize>| if fixed.is_some() { 0 } else { 4 * pairs };
    let (value_ends, keys) = (4 + ends_len(tree.key), 4 + ends_len(tree.key) + ends_len(tree.value));
    let values = tree.key.map_or_else(|| offset(page, 4 * pairs), |len| Ok(keys + len * pairs))?;
    let start = |n: usize| match tree.value {
        None if n > 0 => offset(page, value_ends + 4 * (n - 1)),
        len => Ok(values + len.unwrap_or(0) * n),
    };
    let mut tables = Vec::new();
    for n in 0..if tree.has_tables { pairs } else { 0 } {
        let table = page.get(start(n)?..).filter(|table| table.first() == Some(&NORMAL_TABLE)).ok_or_else(unknown)?;
        let fixed = |at| io::Result::Ok((number(table, at, 1)? != 0).then_some(offset(table, at + 1)?));
        let of = Tree { key: fixed(42)?, value: fixed(47)?, has_tables: false };
        tables.extend(root(table, 9, 10)?.map(|link| (link, of)));
    }
    Ok((start(pairs)?, tables))
}

fn root(bytes: &[u8], flag_at: usize, at: usize) -> io::Result<Option<Link>> {
    let link = Link(number(bytes, at, 8)? as u64, number(bytes, at + 8, 16)?);
    Ok((number(bytes, flag_at, 1)? != 0).then_some(link))
}

fn count(page: &[u8]) -> io::Result<usize> {
    Some(number(page, 2, 2)? as usize).filter(|count| *count > 0).ok_or_else(unknown)
}

fn offset(bytes: &[u8], at: usize) -> io::Result<usize> {
    Ok(number(bytes, at, 4)? as usize)
}

/// Little-endian.
fn number(bytes: &[u8], at: usize, len: usize) -> io::Result<u128> {
    let bytes = bytes.get(at..at + len).ok_or_else(unknown)?;
    Ok(bytes.iter().rev().fold(0, |number, byte| number << 8 | u128::from(*byte)))
}

fn unknown() -> io::Error {
    io::Error::other("the state file has a page that is damaged, or of an unknown format")
}

#[cfg(test)]
mod tests {
    use redb::{ReadableDatabase, ReadableTable, TableDefinition};

    use super::*;
    use crate::seams::Volume;
    use crate::tests::MemoryVolume;
    use crate::volume::open_database;

    const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
    const FIXED: TableDefinition<'_, u64, u64> = TableDefinition::new("fixed");

    fn value(n: u32) -> Vec<u8> {
        let word = if n.is_multiple_of(3) { "kept" } else { "GONE" };
        word.repeat(if n.is_multiple_of(100) { 5_000 } else { 1 + n as usize % 200 }).into_bytes()
    }

    /// A file in which two of three rows are deleted.
    fn sparse(volume: &MemoryVolume) -> redb::Database {
        let database = open_database(volume, "file", 0, |_| Ok(())).unwrap();
        for is_deletion in [false, true] {
            let mut write = database.begin_write().unwrap();
            write.set_quick_repair(true);
            let (mut rows, mut fixed) = (write.open_table(ROWS).unwrap(), write.open_table(FIXED).unwrap());
            for n in 0..3_000_u32 {
                fixed.insert(u64::from(n), 7).unwrap();
                if !is_deletion {
                    rows.insert(&n.to_be_bytes()[..], &*value(n)).unwrap();
                } else if !n.is_multiple_of(3) {
                    rows.remove(&n.to_be_bytes()[..]).unwrap();
                }
            }
            drop((rows, fixed));
            write.commit().unwrap();
        }
        database
    }

    fn commit_nothing(database: &redb::Database) -> io::Result<()> {
        let mut write = database.begin_write().unwrap();
        write.set_quick_repair(true);
        write.commit().map_err(io::Error::other)
    }

    fn has_deleted(pages: &UsedPages) -> bool {
        pages.read(0..pages.file.len().unwrap()).unwrap().windows(4).any(|window| window == b"GONE")
    }

    #[test]
    fn deleted_rows_leave_the_file_and_the_others_stay() {
        let volume = MemoryVolume::default();
        let (database, mut pages) = (sparse(&volume), UsedPages::new(volume.open("file").unwrap()));
        assert!(has_deleted(&pages));

        let mut next = Some(0);
        while let Some(start) = next {
            next = pages.zero_unused((start, 50), &|| commit_nothing(&database)).unwrap();
            let write = database.begin_write().unwrap();
            write.open_table(FIXED).unwrap().insert(start, 8).unwrap();
            write.commit().unwrap();
        }

        assert!(!has_deleted(&pages));
        drop(database);
        let database = open_database(&volume, "file", 0, |_| Ok(())).unwrap();
        let rows = database.begin_read().unwrap().open_table(ROWS).unwrap();
        let kept: Vec<_> = rows.iter().unwrap().map(|row| row.unwrap().1.value().to_vec()).collect();
        assert!(kept == (0..3_000).step_by(3).map(value).collect::<Vec<_>>());
    }

    #[test]
    fn a_damaged_file_keeps_its_free_pages() {
        let volume = MemoryVolume::default();
        let (database, mut pages) = (sparse(&volume), UsedPages::new(volume.open("file").unwrap()));
        let commit = pages.newest_commit().unwrap();
        pages.file.write(commit.place(commit.user.unwrap()).start + 20, b"?").unwrap();

        assert!(pages.zero_unused((0, 1 << 20), &|| commit_nothing(&database)).is_err());
        assert!(has_deleted(&pages));
    }
}
