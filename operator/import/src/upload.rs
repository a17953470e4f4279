//! Sends an export to a cluster: the profiles first, then several conversations at a time.

mod batch;
mod chat;
mod files;
mod group;
pub(crate) mod resume;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

use cell_types::UserId;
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

/// What an import into an empty cluster would do.
pub fn dry_run(mut export: Export) -> Report {
    let plan = |chat: &Chat| {
        plan(&export, chat).unwrap_or_else(|error| ChatReport { error: Some(error), ..chat_report(chat) })
    };
    let chats: Vec<_> = export.chats.iter().map(plan).collect();
    for (reason, assumed) in
        [(Reason::BeyondRetention, "retention of 1826 days"), (Reason::FileTooLarge, "files.sizeMax of 25 MiB")]
    {
        if chats.iter().flat_map(|chat| &chat.skipped).any(|(_, skipped)| *skipped == reason) {
            export.notes.warnings.push(format!("a dry run assumes the default {assumed}"));
        }
    }
    let profiles = export.profiles.len();
    Report { dry_run: true, ..report(export, profiles, chats) }
}

fn plan(export: &Export, chat: &Chat) -> Result<ChatReport, String> {
    chat.error.clone().map_or(Ok(()), Err)?;
    let too_old = chat.messages.partition_point(|message| message.ts < export.now.minus(DEFAULT_RETENTION));
    let skipped = (0..too_old).map(|index| (index, Reason::BeyondRetention)).collect();
    let mut report = ChatReport { imported: chat.messages.len() - too_old, skipped, ..chat_report(chat) };
    for (index, message) in chat.messages.iter().enumerate().skip(too_old) {
        for file in &message.files {
            let read = if file.source.size > DEFAULT_FILE_SIZE_MAX {
                Err(Reason::FileTooLarge)
            } else {
                files::read(export, file)?
            };
            report.count_file(index, read.map(|_| file.source.size));
        }
    }
    Ok(report)
}

/// Adds what the cluster does not have yet.
///
/// # Errors
/// If the cluster is unavailable or refuses the key. The report lists the conversations that failed for another reason.
pub async fn upload(mut export: Export, api: &Api, progress: &mut Progress<impl Write>) -> Result<Report, Error> {
    let total = export.chats.iter().map(|chat| chat.messages.len()).sum();
    let done = Cell::new(0);
    let work = async {
        let uploader = Uploader::new(api, &export);
        let erased = &erased_users(api, &export).await?;
        let profiles = stream::iter(export.profiles.iter().filter(|(user, _)| !erased.contains(*user)))
            .map(|(user, profile)| put_profile(api, user, profile));
        let profiles: Vec<_> = profiles.buffer_unordered(CONCURRENT_PROFILES).try_collect().await?;
        let chats = stream::iter(export.chats.iter().enumerate()).map(async |(index, chat)| {
            Ok::<_, Error>((index, upload_chat(api, &uploader, chat, erased, &done).await?))
        });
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

/// They get neither a profile nor a membership.
async fn erased_users(api: &Api, export: &Export) -> Result<BTreeSet<UserId>, Error> {
    #[derive(Deserialize)]
    struct Erasure {
        state: String,
    }
    let members = export
        .chats
        .iter()
        .filter_map(|chat| if let Kind::Group(group) = &chat.kind { Some(&group.members) } else { None });
    let users: BTreeSet<_> = members.flatten().chain(export.profiles.keys()).collect();
    let erased = stream::iter(users).map(async |user| {
        let erasure = unless_fatal(api.get::<Erasure>(&format!("/v1/users/{}/erasure", segment(user.as_str()))).await)?;
        let erasure =
            erasure.map_err(|why| Error::Usage(format!("failed to check whether {user} is erased: {why}")))?;
        Ok(erasure.is_some_and(|erasure| erasure.state != "none").then(|| user.clone()))
    });
    erased.buffer_unordered(CONCURRENT_PROFILES).try_filter_map(async |user| Ok(user)).try_collect().await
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

async fn upload_chat(
    api: &Api,
    uploader: &Uploader<'_>,
    chat: &Chat,
    erased: &BTreeSet<UserId>,
    done: &Cell<usize>,
) -> Result<ChatReport, Error> {
    let mut report = chat_report(chat);
    let counted = Cell::new(0);
    let set_progress = |index: usize| done.set(done.get() - counted.replace(index) + index);
    if report.error.is_none() {
        report.error =
            unless_fatal(chat::upload(api, uploader, (chat, erased), &mut report, set_progress).await)?.err();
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

fn chat_report(chat: &Chat) -> ChatReport {
    let key = if let Kind::Group(group) = &chat.kind { Some(group.key.clone()) } else { None };
    ChatReport { name: chat.name.clone(), key, error: chat.error.clone(), ..ChatReport::default() }
}

fn report(export: Export, profiles: usize, conversations: Vec<ChatReport>) -> Report {
    let Export { chats, mut notes, .. } = export;
    for (chat, report) in chats.iter().zip(&conversations) {
        notes.warnings.extend(report.warning.iter().map(|warning| format!("{}: {warning}", chat.name)));
        report.skipped.iter().for_each(|(index, reason)| notes.skip(*reason, &chat.messages[*index].location));
    }
    let imported = conversations.iter().map(|chat| chat.imported).sum();
    let already_imported = conversations.iter().map(|chat| chat.already_imported).sum();
    let files = conversations.iter().map(|chat| chat.files).sum();
    let file_bytes = conversations.iter().map(|chat| chat.file_bytes).sum();
    Report { dry_run: false, imported, already_imported, profiles, files, file_bytes, conversations, notes }
}
