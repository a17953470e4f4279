//! The command-line options that decide how an export is read.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use jiff::tz::Offset;

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The chat system that wrote the export
    pub format: Format,
    /// The export: a zip file, a folder, or Telegram's result.json
    ///
    /// Each JSON file can have 2 GiB, and all of them 16 GiB. A zip file can expand to 256 MiB or to 200 times its size, whichever is
    /// more. Attached files are imported if they are inside the export, or in Telegram's folders beside result.json.
    pub path: PathBuf,
    /// Put this before each user id that --user-map does not list, and before each group key
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub prefix: String,
    /// JSON object that maps the export's user ids to yours, such as {"U012AB3CD": "alice"}
    #[arg(long, value_name = "FILE")]
    pub user_map: Option<PathBuf>,
    /// Import conversations without their unreadable records, which cannot be added later [default: leave such conversations out]
    #[arg(long)]
    pub skip_unreadable: bool,
    /// Exit with 0 even if history is left out, such as messages beyond retention
    #[arg(long)]
    pub accept_loss: bool,
    /// What later members of a new group can read [default: as in the source]
    #[arg(long, value_enum)]
    pub history: Option<History>,
    /// Telegram: the id of the account that made the export, such as user123, if the export does not show it
    #[arg(long, value_name = "ID")]
    pub account: Option<String>,
    /// Telegram: the time zone of messages without date_unixtime, such as +02:00 [default: +00:00]
    #[arg(long, value_name = "OFFSET", value_parser = utc_offset, allow_hyphen_values = true)]
    pub utc_offset: Option<Offset>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// A workspace export
    Slack,
    /// A JSON export of one chat or a whole account, from Telegram Desktop
    Telegram,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum History {
    /// The messages since they joined
    Join,
    /// All messages
    All,
}

fn utc_offset(text: &str) -> Result<Offset, String> {
    let offset = jiff::fmt::strtime::parse("%:z", text).ok().and_then(|parsed| parsed.offset());
    offset.ok_or_else(|| "expected an offset such as +02:00 or -05:00".to_owned())
}
