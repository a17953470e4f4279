//! `files check`: objects in the attachment store that belong to no file, and files whose object is missing.

use anyhow::bail;
use cell_admin::files::{Orphans, StoredFile};
use cell_types::PlacementKey;
use clap::{Args, Subcommand};
use operator_terminal::amount::{bytes, counted};
use operator_terminal::output::print_line;

use crate::homes::{Cells, Homes};

/// Commands for the attachment store.
#[derive(Debug, Subcommand)]
pub enum FilesCommand {
    /// Find stored objects that belong to no attachment, and attachments whose object is missing
    ///
    /// Run it after a restore. Without --delete it is a dry run and changes nothing. It exits with status 1 if an object is missing.
    #[command(after_help = "Examples:
  chatctl files check
  chatctl files check --delete
  kubectl chat -n chat files check")]
    Check(CheckArgs),
    /// Make this cluster the owner of the attachment store
    ///
    /// Only the owner deletes attachments. Run it in a restored cluster once the original is gone for good: the original then stops deleting.
    #[command(after_help = "Examples:
  chatctl files adopt
  kubectl chat -n chat files adopt")]
    Adopt,
}

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Delete the orphaned objects; refused unless this cluster owns the store
    #[arg(long)]
    delete: bool,
}

/// Carries out a command.
///
/// # Errors
/// If a cell or the store cannot be reached, and if an attachment's object is missing.
pub async fn run(command: FilesCommand, cells: impl Cells) -> anyhow::Result<()> {
    match command {
        FilesCommand::Check(args) => check(args, cells).await,
        FilesCommand::Adopt => {
            let adopt = async |home: &cell_admin::Client| home.check_file_store(None, Orphans::Adopt).await;
            Homes::new(cells).call(PlacementKey::new(0), adopt).await?;
            print_line("this cluster now owns the attachment store")?;
            Ok(())
        }
    }
}

async fn check(args: CheckArgs, cells: impl Cells) -> anyhow::Result<()> {
    let (action, label) = if args.delete { (Orphans::Delete, "deleted") } else { (Orphans::Report, "orphan") };
    let (mut homes, mut cursor, mut totals) = (Homes::new(cells), None, Totals::default());
    loop {
        // Any replica could serve this call, so the key is arbitrary.
        let page = homes.call(PlacementKey::new(0), async |home| home.check_file_store(cursor.clone(), action).await);
        let page = page.await?;
        page.orphans.iter().try_for_each(|orphan| list(label, orphan))?;
        page.missing.iter().try_for_each(|missing| list("missing", missing))?;
        totals.objects += page.objects;
        totals.files += page.files;
        totals.orphans += page.orphans.len() as u64;
        totals.orphan_bytes += page.orphans.iter().map(|orphan| orphan.bytes).sum::<u64>();
        totals.missing += page.missing.len() as u64;
        cursor = page.next;
        if cursor.is_none() {
            return totals.report(action);
        }
    }
}

fn list(label: &str, StoredFile { conversation, file, bytes: len }: &StoredFile) -> anyhow::Result<()> {
    print_line(format_args!("{label:7}  conv {conversation}  file {file}  {}", bytes(*len)))?;
    Ok(())
}

#[derive(Default)]
struct Totals {
    objects: u64,
    files: u64,
    orphans: u64,
    orphan_bytes: u64,
    missing: u64,
}

impl Totals {
    fn report(&self, action: Orphans) -> anyhow::Result<()> {
        print_line(format_args!(
            "checked {} and {}",
            counted(self.objects, "object"),
            counted(self.files, "attachment")
        ))?;
        let orphans = format!("{} ({})", counted(self.orphans, "orphan"), bytes(self.orphan_bytes));
        print_line(match action {
            _ if self.orphans == 0 => "found no orphans".to_owned(),
            Orphans::Report | Orphans::Adopt => format!("found {orphans}; add --delete to remove them"),
            Orphans::Delete => format!("deleted {orphans}"),
        })?;
        if self.missing > 0 {
            let missing = counted(self.missing, "attachment");
            bail!("the store lacks the bytes of {missing}; restore the objects, or delete their messages");
        }
        Ok(())
    }
}
