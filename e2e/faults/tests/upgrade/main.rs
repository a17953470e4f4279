//! Upgrades from the previous release and rollbacks to it, with the real binaries of both. `./test upgrade` sets `OLD_BINARIES`.

mod keys;
mod local;
mod rolling;

use e2e_kit::Poller;
use e2e_load::net::Target;
use serde_json::{Value, json};

/// A direct conversation beside the checker's load, in which the tests use features that need a level.
struct Conversation {
    id: Value,
    bodies: Vec<String>,
    /// What the previous release announced in `welcome`.
    features: Value,
}

impl Conversation {
    /// The target must run the previous release.
    async fn start(target: &Target) -> anyhow::Result<Self> {
        let features = Poller::new(target, "alice")?.welcome().await?["features"].clone();
        let has = |name: &str| features.as_array().is_some_and(|all| all.contains(&json!(name)));
        assert!(["pins", "search", "apps", "views"].into_iter().all(has), "{features}");
        Ok(Self { id: Value::Null, bodies: Vec::new(), features })
    }

    /// Sends and pins a message, and checks that the history, the pins and a search have it and all earlier ones.
    async fn append(&mut self, target: &Target, step: &str) -> anyhow::Result<()> {
        let (alice, bob) = (Poller::new(target, "alice")?, Poller::new(target, "bob")?);
        assert_eq!(alice.welcome().await?["features"], self.features, "{step}");

        let (mid, body) = (format!("00000000-0000-4000-8000-{:012}", self.bodies.len()), format!("step: {step}"));
        let sent = alice.execute(json!({"t": "send", "to": {"user": "bob"}, "mid": mid, "body": body})).await?;
        self.id = sent["conv"].clone();
        self.bodies.push(body);
        alice.execute(json!({"t": "pin", "conv": self.id, "cseq": sent["cseq"], "on": true})).await?;

        let history = bob.request(json!({"t": "hist", "conv": self.id})).await?;
        assert_eq!(json!(message_fields(&history, "body")), json!(self.bodies), "{history}");
        let pins = bob.request(json!({"t": "pins", "conv": self.id})).await?;
        assert_eq!(pins["pins"], json!(message_fields(&history, "cseq")), "{pins}");
        let found = bob.request(json!({"t": "search", "conv": self.id, "q": "step"})).await?;
        let newest_first: Vec<_> = self.bodies.iter().rev().collect();
        assert_eq!(json!(message_fields(&found, "body")), json!(newest_first), "{found}");
        Ok(())
    }
}

/// One field of each message in a page.
fn message_fields<'a>(page: &'a Value, field: &str) -> Vec<&'a Value> {
    page["msgs"].as_array().into_iter().flatten().map(|message| &message[field]).collect()
}
