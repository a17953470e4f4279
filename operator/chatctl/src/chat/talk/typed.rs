//! Parses input lines. A line that begins with a slash is a command, and any other line is sent to the selected
//! conversation.

use cell_client::{ConversationId, Cseq, SendTarget, UserId};

use super::{Do, Talk, help};

impl Talk {
    /// Handles a line that the user typed.
    pub(in crate::chat) fn typed(&mut self, line: &str) -> Vec<Do> {
        let line = line.trim();
        let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        let rest = rest.trim();
        let wants = match word {
            "" => Ok(Vec::new()),
            "/quit" => Ok(vec![Do::Quit]),
            "/help" => Ok(help().collect()),
            "/list" => Ok(vec![Do::ShowList]),
            "/to" => user(rest).map(|peer| self.turn_to(SendTarget::User(peer))),
            "/group" => Ok(match self.find_group(rest) {
                Ok(group) => self.turn_to(SendTarget::Conversation(group)),
                // The known groups may be incomplete, and there are none before the first connection.
                Err(_) => vec![Do::LookForGroup { name: rest.to_owned() }],
            }),
            "/history" => self.talking().map(|conversation| vec![Do::ShowHistory { conversation }]),
            "/make" => make(rest),
            "/invite" => self.group().and_then(|group| Ok(vec![Do::AddMembers { group, users: users(rest)? }])),
            "/remove" => self.group().and_then(|group| Ok(vec![Do::RemoveMembers { group, users: users(rest)? }])),
            "/leave" => self.group().map(|group| vec![Do::LeaveGroup { group }]),
            "/members" => self.group().map(|group| vec![Do::ShowMembers { group }]),
            "/block" => user(rest).map(|user| vec![Do::Block { user, on: true }]),
            "/unblock" => user(rest).map(|user| vec![Do::Block { user, on: false }]),
            "/hide" => self.talking().and_then(|conversation| {
                let cseq = rest.parse().map_err(|_| "expected a message number: /history shows the numbers")?;
                Ok(vec![Do::Hide { conversation, cseq: Cseq::new(cseq) }])
            }),
            command if command.starts_with('/') => Err(format!("unknown command {command}: /help lists the commands")),
            _ => self.say(line),
        };
        if wants.is_err() && (word == "/make" || word == "/to" || (word == "/remove" && self.group().is_ok())) {
            // The next lines were meant for another recipient, or for the group after the change.
            self.peer = None;
        }
        wants.unwrap_or_else(|why| vec![Do::Complain(why)])
    }

    fn say(&self, text: &str) -> Result<Vec<Do>, String> {
        let to = self.peer.clone().ok_or(NOBODY)?;
        Ok(vec![Do::Send { to, text: text.to_owned() }])
    }

    fn talking(&self) -> Result<ConversationId, String> {
        self.here().ok_or_else(|| NOBODY.to_owned())
    }

    /// The selected group.
    fn group(&self) -> Result<ConversationId, String> {
        match self.peer {
            Some(SendTarget::Conversation(group)) => Ok(group),
            _ => Err("no group selected: use /group NAME".to_owned()),
        }
    }
}

const NOBODY: &str = "no conversation selected: use /to USER or /group NAME";

fn make(rest: &str) -> Result<Vec<Do>, String> {
    let (name, others) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    if name.is_empty() {
        return Err("a group needs a name: /make NAME USER…".to_owned());
    }
    Ok(vec![Do::MakeGroup { name: name.to_owned(), users: users(others)? }])
}

fn users(names: &str) -> Result<Vec<UserId>, String> {
    match names.split_whitespace().map(user).collect() {
        Ok(users) if Vec::is_empty(&users) => Err("specify at least one user".to_owned()),
        users => users,
    }
}

fn user(name: &str) -> Result<UserId, String> {
    name.parse().map_err(|error: cell_types::Error| error.to_string())
}
