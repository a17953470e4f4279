//! Pages of the bans and reports of a range, and the open streams of a cell.

use std::fmt;
use std::str::FromStr;

use cell_store::{Entity, Error};
use cell_types::{ConversationId, Cseq, Eseq, FileId, FileInfo, PlacementKey, Timestamp, UserId};
use data_encoding::HEXLOWER;

use crate::files::row::FileKey;
use crate::messages::row::catalog::{ByCatalog, Catalog};
use crate::messages::row::report::{ReportKey, StoredReport};
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::state::tables::expect_row;

/// Where a page begins. Its text is a cursor of the server API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatalogPosition(Entity, u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CatalogPage<T> {
    pub items: Vec<T>,
    /// `None` at the end of the key space.
    pub next: Option<CatalogPosition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportView {
    pub conversation: ConversationId,
    /// The event that identifies the report in its conversation.
    pub eseq: Eseq,
    pub report: StoredReport,
    pub files: Vec<(FileId, FileInfo)>,
}

impl CatalogPosition {
    pub fn before(key: PlacementKey) -> Self {
        Self(Entity::before(key), 0)
    }

    pub fn placement(self) -> PlacementKey {
        self.0.placement()
    }
}

impl fmt::Display for CatalogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", HEXLOWER.encode(self.0.as_bytes()), self.1)
    }
}

impl FromStr for CatalogPosition {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let parse = |(entity, number): (&str, &str)| {
            Some(Self(Entity::of_key(&HEXLOWER.decode(entity.as_bytes()).ok()?)?, number.parse().ok()?))
        };
        text.split_once('-').and_then(parse).ok_or(())
    }
}

impl State {
    /// The users who are banned at `now`, each with the end of the ban.
    pub fn bans(
        &self,
        from: CatalogPosition,
        limit: usize,
        now: Timestamp,
    ) -> Result<Result<CatalogPage<(UserId, Timestamp)>, Rejection>, Error> {
        self.catalog_page(Catalog::Bans, from, limit, |entity, _| {
            let user = expect_row(entity.as_user(), "user")?;
            let Some(until) = self.banned_until(user, now)? else { return Ok(None) };
            Ok(Some((expect_row(self.tables.users.get(&user)?, "user")?.id.clone(), until)))
        })
    }

    pub fn reports(
        &self,
        are_resolved: bool,
        from: CatalogPosition,
        limit: usize,
    ) -> Result<Result<CatalogPage<ReportView>, Rejection>, Error> {
        let catalog = if are_resolved { Catalog::ResolvedReports } else { Catalog::OpenReports };
        self.catalog_page(catalog, from, limit, |entity, number| {
            Ok(self.report(expect_row(entity.as_conversation(), "conversation")?, Eseq::new(number))?.ok())
        })
    }

    pub fn report(&self, conversation: ConversationId, eseq: Eseq) -> Result<Result<ReportView, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(conversation.home()) {
            return Ok(Err(rejection));
        }
        let Some(report) = self.tables.reports.get(&ReportKey(conversation, eseq))? else {
            return Ok(Err(Rejection::NoSuchReport));
        };
        let file = |id: &FileId| {
            Ok((*id, expect_row(self.tables.files.get(&FileKey(conversation, *id))?, "file")?.info.clone()))
        };
        let files = report.files.iter().map(file).collect::<Result<_, Error>>()?;
        Ok(Ok(ReportView { conversation, eseq, report: StoredReport::clone(&report), files }))
    }

    /// The first streamed messages of the served ranges that have not got their final body.
    pub fn open_streams(&self, count_max: usize) -> Result<Vec<(ConversationId, Cseq)>, Error> {
        let keys = self.catalog_from(Catalog::Streams, CatalogPosition::before(PlacementKey::new(0)), count_max)?;
        let streams = keys.into_iter().filter_map(|key| Some((key.1.as_conversation()?, Cseq::new(key.2))));
        Ok(streams.filter(|(id, _)| self.tables.owns(id.home())).collect())
    }

    fn catalog_from(&self, catalog: Catalog, from: CatalogPosition, count_max: usize) -> Result<Vec<ByCatalog>, Error> {
        let last = ByCatalog(catalog, Entity::conversation(ConversationId::LAST), u64::MAX);
        let first = ByCatalog(catalog, from.0, from.1).min(last);
        self.tables.catalog_index.range(self.tables.disk(), &first, &last, count_max)
    }

    /// A page ends with its range at the latest.
    fn catalog_page<T>(
        &self,
        catalog: Catalog,
        from: CatalogPosition,
        limit: usize,
        read: impl Fn(Entity, u64) -> Result<Option<T>, Error>,
    ) -> Result<Result<CatalogPage<T>, Rejection>, Error> {
        let range = match self.served_range(from.placement()) {
            Ok(range) => range,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let mut keys = self.catalog_from(catalog, from, limit + 1)?;
        keys.retain(|key| range.contains(key.1.placement()));
        let next_range = u64::try_from(range.end()).ok().map(|key| CatalogPosition::before(PlacementKey::new(key)));
        let next = keys.get(limit).map(|key| CatalogPosition(key.1, key.2)).or(next_range);
        let items = keys.into_iter().take(limit).filter_map(|key| read(key.1, key.2).transpose());
        Ok(Ok(CatalogPage { items: items.collect::<Result<_, _>>()?, next }))
    }
}
