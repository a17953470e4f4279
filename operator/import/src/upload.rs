//! Sends an export to a cluster: the profiles first, then several conversations at a time.

mod batch;
mod chat;
mod files;
mod group;
mod resume;

use std::cell::Cell;
use std::io::{self, Write};
use std::time::Duration;

use cell_types::{Timestamp, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::Method;
use operator_terminal::amount::{bar, percent, share};
use operator_terminal::progress::Progress;
use serde::Deserialize;
use serde::de::IgnoredAny;

use self::files::Uploader;
use crate::Error;
use crate::api::{Api, Failure, segment};
use crate::export::{Chat, Export, Kind, Profile};
use crate::report::{ChatReport, Reason, Report};

/// Conversations in progress. Each has one batch in flight, and the cell commits them together.
const CONCURRENT_CHATS: usize = 8;
const CONCURRENT_PROFILES: usize = 32;

const REDRAW_EVERY: Duration = Duration::from_millis(100);

/// A dry run does not contact the cluster, and assumes the default of `spec.retention`.
const DEFAULT_RETENTION: Duration = Duration::from_secs(1_826 * 24 * 60 * 60);

/// A dry run also assumes the default of `spec.files.sizeMax`.
const DEFAULT_FILE_SIZE_MAX: u64 = 25 << 20;

const INCOMPLETE: &str = "left out because it has unreadable records; fix them, or pass --skip-unreadable";

/// What an import into an empty cluster would do.
pub fn dry_run(mut export: Export, now: Timestamp) -> Report {
    drop_future(&mut export, now);
    let plan = |chat: &Chat| {
        let mut report = chat_report(chat);
        if report.error.is_none() {
            let too_old = chat.messages.partition_point(|message| message.ts < now.minus(DEFAULT_RETENTION));
            (report.imported, report.too_old) = (chat.messages.len() - too_old, (0..too_old).collect());
            for (index, message) in chat.messages.iter().enumerate().skip(too_old) {
                for size in message.files.iter().map(|file| file.source.size) {
                    report.count_file(
                        index,
                        if size > DEFAULT_FILE_SIZE_MAX { Err(Reason::FileTooLarge) } else { Ok(size) },
                    );
                }
            }
        }
        report
    };
    let chats: Vec<_> = export.chats.iter().map(plan).collect();
    if chats.iter().any(|chat| !chat.too_old.is_empty()) {
        export.notes.warnings.push("a dry run assumes the default retention of 1826 days".to_owned());
    }
    if chats.iter().any(|chat| !chat.skipped_files.is_empty()) {
        export.notes.warnings.push("a dry run assumes the default files.sizeMax of 25 MiB".to_owned());
    }
    let profiles = export.profiles.len();
    Report { dry_run: true, ..report(export, profiles, chats) }
}

/// Adds what the cluster does not have yet.
///
/// # Errors
/// If the cluster is unavailable or refuses the key. The report lists the conversations that failed for another reason.
pub async fn upload(
    mut export: Export,
    api: &Api,
    now: Timestamp,
    progress: &mut Progress<impl Write>,
) -> Result<Report, Error> {
    drop_future(&mut export, now);
    let total = export.chats.iter().map(|chat| chat.messages.len()).sum();
    let done = Cell::new(0);
    let work = async {
        let uploader = Uploader::new(api, &export);
        let profiles = stream::iter(&export.profiles).map(|(user, profile)| put_profile(api, user, profile));
        let profiles: Vec<_> = profiles.buffer_unordered(CONCURRENT_PROFILES).try_collect().await?;
        let chats = stream::iter(export.chats.iter().enumerate())
            .map(async |(index, chat)| Ok::<_, Error>((index, upload_chat(api, &uploader, chat, &done).await?)));
        let mut chats: Vec<_> = chats.buffer_unordered(CONCURRENT_CHATS).try_collect().await?;
        chats.sort_by_key(|(index, _)| *index);
        Ok::<_, Error>((profiles, chats.into_iter().map(|(_, chat)| chat).collect()))
    };
    let outcome = tokio::select! {
        outcome = work => outcome,
        error = draw(progress, &done, total) => Err(Error::Output(error)),
    };
    progress.close().map_err(Error::Output)?;
    let (profiles, chats) = outcome?;
    let created = profiles.iter().filter(|profile| **profile == Ok(true)).count();
    export.notes.warnings.extend(profiles.into_iter().filter_map(Result::err));
    Ok(report(export, created, chats))
}

/// Returns only if the output fails.
async fn draw(progress: &mut Progress<impl Write>, done: &Cell<usize>, total: usize) -> io::Error {
    loop {
        let permille = share(done.get() as u128, total as u128);
        let line = format!("Importing {} {}, {} of {total} messages", bar(permille), percent(permille), done.get());
        if let Err(error) = progress.draw(&line, &bar(permille)) {
            return error;
        }
        tokio::time::sleep(REDRAW_EVERY).await;
    }
}

/// Returns whether the profile was created, or a warning. An existing profile is never replaced.
async fn put_profile(api: &Api, user: &UserId, profile: &Profile) -> Result<Result<bool, String>, Error> {
    #[derive(Deserialize)]
    struct Stored {
        rev: u64,
    }
    let path = format!("/v1/users/{}/profile", segment(user.as_str()));
    let put = async {
        if api.get::<Stored>(&path).await?.is_some_and(|stored| stored.rev > 0) {
            return Ok(false);
        }
        api.call::<IgnoredAny>(Method::PUT, &path, serde_json::json!(profile).to_string()).await.map(|_| true)
    };
    Ok(unless_fatal(put.await)?.map_err(|why| format!("the profile of {user} was not imported: {why}")))
}

async fn upload_chat(api: &Api, uploader: &Uploader<'_>, chat: &Chat, done: &Cell<usize>) -> Result<ChatReport, Error> {
    let mut report = chat_report(chat);
    let counted = Cell::new(0);
    let set_progress = |index: usize| done.set(done.get() - counted.replace(index) + index);
    if report.error.is_none() {
        report.error = unless_fatal(chat::upload(api, uploader, chat, &mut report, set_progress).await)?.err();
    }
    set_progress(chat.messages.len());
    Ok(report)
}

fn unless_fatal<T>(outcome: Result<T, Failure>) -> Result<Result<T, String>, Error> {
    match outcome {
        Ok(value) => Ok(Ok(value)),
        Err(Failure::Refused { detail, .. } | Failure::Conflict(detail)) => Ok(Err(detail)),
        Err(Failure::Fatal(error)) => Err(error),
    }
}

/// Skips messages that are dated in the future. They are the last of their conversations, so a later run can append
/// them.
fn drop_future(export: &mut Export, now: Timestamp) {
    for chat in &mut export.chats {
        let future = chat.messages.partition_point(|message| message.ts <= now);
        chat.messages.drain(future..).for_each(|message| export.notes.skip(Reason::Future, &message.location));
    }
}

fn chat_report(chat: &Chat) -> ChatReport {
    let key = if let Kind::Group(group) = &chat.kind { Some(group.key.clone()) } else { None };
    let error = chat.is_incomplete.then(|| INCOMPLETE.to_owned());
    ChatReport { name: chat.name.clone(), key, error, ..ChatReport::default() }
}

fn report(export: Export, profiles: usize, conversations: Vec<ChatReport>) -> Report {
    let Export { chats, mut notes, .. } = export;
    for (chat, report) in chats.iter().zip(&conversations) {
        report.too_old.iter().for_each(|index| notes.skip(Reason::BeyondRetention, &chat.messages[*index].location));
        report.skipped_files.iter().for_each(|(index, reason)| notes.skip(*reason, &chat.messages[*index].location));
    }
    let imported = conversations.iter().map(|chat| chat.imported).sum();
    let already_imported = conversations.iter().map(|chat| chat.already_imported).sum();
    let files = conversations.iter().map(|chat| chat.files).sum();
    let file_bytes = conversations.iter().map(|chat| chat.file_bytes).sum();
    Report { dry_run: false, imported, already_imported, profiles, files, file_bytes, conversations, notes }
}
