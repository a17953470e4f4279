//! Parses input lines. A line that begins with a slash is a command, and any other line is sent to the selected
//! conversation.

use cell_client::{ConversationId, Cseq, SendTarget, UserId};

use super::{ChatState, Effect, help};

impl ChatState {
    /// Handles a line that the user typed.
    pub(in crate::chat) fn on_line(&mut self, line: &str) -> Vec<Effect> {
        let line = line.trim();
        let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        let rest = rest.trim();
        let effects = match word {
            "" => Ok(Vec::new()),
            "/quit" => Ok(vec![Effect::Quit]),
            "/help" => Ok(help().collect()),
            "/list" => Ok(vec![Effect::ShowList]),
            "/to" => user(rest).map(|peer| self.select(SendTarget::User(peer))),
            "/group" => Ok(match self.find_group(rest) {
                Ok(group) => self.select(SendTarget::Conversation(group)),
                // The known groups may be incomplete, and there are none before the first connection.
                Err(_) => vec![Effect::FindGroup { name: rest.to_owned() }],
            }),
            "/history" => self.require_selected().map(|conversation| vec![Effect::ShowHistory { conversation }]),
            "/make" => create_group(rest),
            "/invite" => self.group().and_then(|group| Ok(vec![Effect::AddMembers { group, users: users(rest)? }])),
            "/remove" => self.group().and_then(|group| Ok(vec![Effect::RemoveMembers { group, users: users(rest)? }])),
            "/leave" => self.group().map(|group| vec![Effect::LeaveGroup { group }]),
            "/members" => self.group().map(|group| vec![Effect::ShowMembers { group }]),
            "/block" => user(rest).map(|user| vec![Effect::Block { user, on: true }]),
            "/unblock" => user(rest).map(|user| vec![Effect::Block { user, on: false }]),
            "/hide" => self.require_selected().and_then(|conversation| {
                let cseq = rest.parse().map_err(|_| "expected a message number: /history shows the numbers")?;
                Ok(vec![Effect::Hide { conversation, cseq: Cseq::new(cseq) }])
            }),
            command if command.starts_with('/') => Err(format!("unknown command {command}: /help lists the commands")),
            _ => self.send(line),
        };
        if effects.is_err() && (word == "/make" || word == "/to" || (word == "/remove" && self.group().is_ok())) {
            // The next lines were meant for another recipient, or for the group after the change.
            self.peer = None;
        }
        effects.unwrap_or_else(|why| vec![Effect::Error(why)])
    }

    fn send(&self, text: &str) -> Result<Vec<Effect>, String> {
        let to = self.peer.clone().ok_or(NO_SELECTION)?;
        Ok(vec![Effect::Send { to, text: text.to_owned() }])
    }

    fn require_selected(&self) -> Result<ConversationId, String> {
        self.selected().ok_or_else(|| NO_SELECTION.to_owned())
    }

    /// The selected group.
    fn group(&self) -> Result<ConversationId, String> {
        match self.peer {
            Some(SendTarget::Conversation(group)) => Ok(group),
            _ => Err("no group selected: use /group NAME".to_owned()),
        }
    }
}

const NO_SELECTION: &str = "no conversation selected: use /to USER or /group NAME";

fn create_group(rest: &str) -> Result<Vec<Effect>, String> {
    let (name, others) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    if name.is_empty() {
        return Err("a group needs a name: /make NAME USER…".to_owned());
    }
    Ok(vec![Effect::CreateGroup { name: name.to_owned(), users: users(others)? }])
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
