//! The driver of the Rust client for the suite in `sdk/conformance`, whose README describes the protocol.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};

use cell_client::{Client, ConversationId, Cseq, GroupHistory, Message, MessageId, SendTarget, StopReason, Ttl};
use cell_client::{Update, Updates, UserId, parse_body};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::watch;

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let mut opened: Option<Opened> = None;
    while let Some(line) = lines.next_line().await? {
        let request: Value = serde_json::from_str(&line)?;
        match (request["op"].as_str(), opened.clone()) {
            (Some("open"), _) => match open(&request).await {
                Ok(new) => {
                    opened = Some(new);
                    respond(&request, Ok(Value::Null));
                }
                Err(error) => respond(&request, Err(error)),
            },
            (Some("close"), current) => {
                if let Some(current) = current {
                    current.client.close().await;
                }
                opened = None;
                respond(&request, Ok(Value::Null));
            }
            (_, Some(current)) => {
                tokio::spawn(async move {
                    let result = Box::pin(handle(current, &request)).await;
                    respond(&request, result);
                });
            }
            (_, None) => respond(&request, Err("no client is open".into())),
        }
    }
    Ok(())
}

#[derive(Clone)]
struct Opened {
    client: Client,
    view: watch::Receiver<View>,
}

/// What an application makes of the updates. It does not deduplicate, so that a repeated message shows.
#[derive(Default)]
struct View {
    is_live: bool,
    stopped: Option<&'static str>,
    messages: BTreeMap<ConversationId, Vec<Message>>,
    failed: Vec<MessageId>,
}

impl View {
    fn apply(&mut self, update: Update) {
        match update {
            Update::Live => self.is_live = true,
            Update::Reconnecting { .. } => self.is_live = false,
            Update::Reset { conversations, .. } => {
                self.messages = conversations.into_iter().map(|listed| (listed.id, listed.last)).collect();
            }
            Update::Message(message) => self.messages.entry(message.conversation).or_default().push(message),
            Update::Edited { conversation, cseq, body, .. } => self.set_body(conversation, cseq, Some(body)),
            Update::Deleted { conversation, cseq, .. } => self.set_body(conversation, cseq, None),
            Update::Changed(message) => self.set_body(message.conversation, message.cseq, message.body),
            Update::SendFailed { mid, .. } => self.failed.push(mid),
            Update::Replaced => self.stopped = Some("replaced"),
            Update::Stopped { why: StopReason::TokenRefused { .. } | StopReason::WrongUser { .. }, .. } => {
                self.stopped = Some("token");
            }
            Update::Stopped { why: StopReason::Refused { .. }, .. } => self.stopped = Some("protocol"),
            Update::Stopped { .. } => self.stopped = Some("other"),
            _ => {}
        }
    }

    fn set_body(&mut self, conversation: ConversationId, cseq: Cseq, body: Option<cell_client::Body>) {
        let messages = self.messages.entry(conversation).or_default();
        if let Some(message) = messages.iter_mut().find(|message| message.cseq == cseq) {
            message.body = body;
        }
    }

    fn list(&self, conversation: ConversationId) -> Value {
        let describe = |message: &Message| {
            let body = message.body.as_ref().and_then(parse_body::<Value>);
            json!({"cseq": message.cseq, "from": message.from, "body": body})
        };
        self.messages.get(&conversation).into_iter().flatten().map(describe).collect()
    }
}

async fn open(request: &Value) -> Result<Opened, Failure> {
    let folder: PathBuf = field(request, "folder")?;
    std::fs::create_dir_all(&folder)?;
    // This client leaves the device ID to the application. Each folder is one device.
    let mut hasher = DefaultHasher::new();
    folder.hash(&mut hasher);
    let builder = Client::builder(format!("{:x}", hasher.finish()).parse()?)
        .urls(field::<Vec<String>>(request, "urls")?)
        .user(field(request, "user")?)
        .outbox(folder.join("outbox"))
        .keep_cursor();
    let builder = if let Some(token) = request["tokens"].as_str() {
        builder.token(token)
    } else {
        let (tokens, asked) = (field::<Vec<String>>(request, "tokens")?, AtomicUsize::new(0));
        builder.tokens(move || {
            let token = tokens.get(asked.fetch_add(1, Ordering::Relaxed)).or(tokens.last()).cloned();
            std::future::ready(token.ok_or_else(|| Failure::from("the list of tokens is empty")))
        })
    };
    let (client, updates) = builder.start().await?;
    let (writer, view) = watch::channel(View::default());
    tokio::spawn(follow(updates, writer));
    Ok(Opened { client, view })
}

async fn follow(mut updates: Updates, writer: watch::Sender<View>) {
    while let Some(update) = updates.next().await {
        writer.send_modify(|view| view.apply(update));
    }
}

async fn handle(opened: Opened, request: &Value) -> Result<Value, Failure> {
    let Opened { client, mut view } = opened;
    match request["op"].as_str().unwrap_or_default() {
        "ready" => {
            let stopped = view.wait_for(|view| view.is_live || view.stopped.is_some()).await?.stopped;
            stopped.map_or(Ok(Value::Null), |why| Err(format!("the client has stopped: {why}").into()))
        }
        "stopped" => {
            let stopped = view.borrow().stopped;
            Ok(json!(stopped))
        }
        "failed" => {
            let failed = view.borrow().failed.clone();
            Ok(json!(failed))
        }
        "messages" => {
            let messages = view.borrow().list(field(request, "conv")?);
            Ok(messages)
        }
        "queue" => {
            let to = target(request)?;
            match field::<Option<Cseq>>(request, "re")? {
                Some(re) => drop(client.reply(to, re, &request["body"]).await?),
                None => drop(client.send(to, &request["body"]).await?),
            }
            Ok(Value::Null)
        }
        "send" => {
            let to = target(request)?;
            let handle = client.send(to, &request["body"]).await?;
            let sent = handle.await?;
            Ok(json!({"conv": sent.conversation, "cseq": sent.cseq}))
        }
        "command" => Box::pin(command(&client, &request["command"])).await,
        op => Err(format!("unknown op {op}").into()),
    }
}

/// Makes the call that corresponds to a frame.
async fn command(client: &Client, frame: &Value) -> Result<Value, Failure> {
    let mid = client.new_mid().await?;
    let conv = || field::<ConversationId>(frame, "conv");
    let cseq = || field::<Cseq>(frame, "cseq");
    let user = || field::<UserId>(frame, "user");
    let users = || field::<Vec<UserId>>(frame, "users");
    let name = || field::<String>(frame, "name");
    match frame["t"].as_str().unwrap_or_default() {
        "read" => client.mark_read(conv()?, field(frame, "upto")?).await?,
        "edit" => client.edit(mid, conv()?, cseq()?, &frame["body"]).await.map(drop)?,
        "del" => client.delete(conv()?, cseq()?).await.map(drop)?,
        "react" => client.react(conv()?, cseq()?, field(frame, "key")?, field(frame, "on")?).await?,
        "pin" if frame["on"] == true => client.pin(conv()?, cseq()?).await?,
        "pin" => client.unpin(conv()?, cseq()?).await?,
        "hide" => client.hide(conv()?, cseq()?).await?,
        "report" => client.report(conv()?, cseq()?, field(frame, "reason")?).await?,
        "clear" => client.clear(conv()?, field(frame, "upto")?).await?,
        "timer" => client.set_timer(conv()?, Some(field::<Ttl>(frame, "ttl_ms")?)).await?,
        "set" => client.mute(conv()?, field(frame, "mute_until")?).await?,
        "block" => client.block(user()?, true).await?,
        "unblock" => client.block(user()?, false).await?,
        "show" => client.show_presence(field(frame, "presence")?).await?,
        "add" => client.add_members(mid, conv()?, users()?).await?,
        "remove" => client.remove_members(mid, conv()?, users()?).await?,
        "role" => client.change_role(mid, conv()?, user()?, field(frame, "role")?).await?,
        "rename" => client.rename(mid, conv()?, name()?).await?,
        "leave" => client.leave(mid, conv()?).await?,
        "mk" => {
            let group = client.make_group(mid, name()?, users()?, GroupHistory::Join).await?;
            return Ok(json!(group));
        }
        "pins" => {
            let pins = client.pins(conv()?).await?;
            return Ok(json!(pins));
        }
        "members" => {
            let members = client.members(conv()?, None).await?.members;
            let describe = |member: &cell_client::MemberView| {
                format!("{}:{}", member.user, json!(member.role).as_str().unwrap_or_default())
            };
            return Ok(members.iter().map(describe).collect());
        }
        "profiles" => {
            let profiles = client.profiles(users()?).await?;
            return Ok(profiles.iter().map(|profile| profile.user.as_str()).collect());
        }
        other => return Err(format!("unknown command {other}").into()),
    }
    Ok(Value::Null)
}

fn target(request: &Value) -> Result<SendTarget, Failure> {
    let name: String = field(request, "conv")?;
    Ok(match name.strip_prefix("user:") {
        Some(user) => SendTarget::User(user.parse()?),
        None => SendTarget::Conversation(name.parse()?),
    })
}

fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Result<T, Failure> {
    serde_json::from_value(object[name].clone()).map_err(|error| format!("invalid field {name}: {error}").into())
}

fn respond(request: &Value, result: Result<Value, Failure>) {
    let response = match result {
        Ok(value) => json!({"id": request["id"], "ok": value}),
        Err(error) => {
            let refusal = error.downcast_ref::<cell_client::Error>().and_then(cell_client::Error::refusal);
            let reason = refusal.map(|refusal| refusal.name);
            json!({"id": request["id"], "error": {"reason": reason, "message": error.to_string()}})
        }
    };
    println!("{response}");
}
