//! Tests the calls about one user over a real socket.

use std::sync::{Arc, Mutex};

use cell_admin::client::Error;
use cell_admin::files::{CheckedFiles, Orphans};
use cell_admin::users::{
    Counterpart, DeadPush, ErasedConversation, ErasedPart, Page, Remainder, SearchResults, Undelivered,
    UserConversation, UserDetails,
};
use cell_admin::{Client, Fence, Refusal, Users};
use cell_types::{
    Audience, CellIdentity, ConversationId, Cseq, DeviceId, Eseq, Incarnation, OperatorTerm, PlacementKey, Timestamp,
    UserId,
};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";

/// Records its calls.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<String>>>);

impl Recorder {
    fn record(&self, call: String) {
        self.0.lock().unwrap().push(call);
    }
}

fn alice() -> UserId {
    "alice".parse().unwrap()
}

fn conversation() -> ConversationId {
    ConversationId::direct(&alice(), &"bob".parse().unwrap())
}

fn erased() -> ErasedConversation {
    let (eseq, cseq) = (Eseq::new(9), Cseq::new(8));
    ErasedConversation { conversation: conversation(), incarnation: 2, eseq, cseq }
}

fn dead_push() -> DeadPush {
    let (device, at) = ("phone".parse().unwrap(), Timestamp::from_millis(9));
    DeadPush { device, conversation: conversation(), at, why: "no such app".into() }
}

fn details() -> UserDetails {
    let entry = |with| UserConversation {
        conversation: conversation(),
        with,
        head: Cseq::new(8),
        read: Cseq::new(7),
        blocked: true,
        mute_until: Timestamp::from_millis(6),
        archived: true,
        marked: true,
        notify: cell_types::Notify::Mentions,
    };
    let group = Counterpart::Group { name: "trip".into(), members: 3 };
    UserDetails {
        devices: vec![("phone".parse().unwrap(), Timestamp::from_millis(5))],
        conversations: [Counterpart::User("bob".parse().unwrap()), group, Counterpart::Left].map(entry).to_vec(),
        next: Some(conversation()),
        shown_to: Audience::Contacts,
        profile: Some(r#"{"user":"alice","rev":1,"name":"Alice"}"#.into()),
        banned_until: Some(Timestamp::MAX),
    }
}

impl Users for Recorder {
    fn identity(&self) -> CellIdentity {
        identity("c0")
    }

    async fn revoke_tokens(&self, user: UserId, device: Option<DeviceId>) -> Result<Timestamp, Refusal> {
        self.record(format!("revoke {user} {device:?}"));
        Ok(Timestamp::from_millis(7))
    }

    async fn describe_user(&self, user: UserId, after: Option<ConversationId>) -> Result<UserDetails, Refusal> {
        self.record(format!("describe {user} {}", after == Some(conversation())));
        Ok(details())
    }

    async fn list_undelivered(&self, _: UserId, from: PlacementKey) -> Result<Undelivered, Refusal> {
        Ok(Undelivered { conversations: vec![conversation()], next: Some(from) })
    }

    async fn search_conversations(&self, _: UserId, from: ConversationId) -> Result<SearchResults, Refusal> {
        Ok(SearchResults { conversations: details().conversations, next: Some(from) })
    }

    async fn list_messages(&self, _: UserId, _: ConversationId, after: Option<u64>) -> Result<Page, Refusal> {
        Ok(Page { frame: format!("messages after {after:?}"), next: after })
    }

    async fn list_members(&self, user: UserId, id: ConversationId, _: Option<u64>) -> Result<Page, Refusal> {
        Ok(Page { frame: format!("members for {user}: {}", id == conversation()), next: None })
    }

    async fn erase_conversation(
        &self,
        _: UserId,
        _: ConversationId,
        after: Cseq,
        _: Option<Timestamp>,
    ) -> Result<ErasedPart, Refusal> {
        let rest = if after == Cseq::ZERO { Remainder::After(Cseq::new(4)) } else { Remainder::Nothing(erased()) };
        Ok(ErasedPart { messages: 3, reactions: 2, rest })
    }

    async fn erase_user(
        &self,
        user: UserId,
        conversations: Vec<ErasedConversation>,
        _: Option<Timestamp>,
    ) -> Result<(), Refusal> {
        self.record(format!("erase {user} {}", conversations == [erased()]));
        Err(Refusal::NotLeader { leader: None })
    }

    async fn dead_pushes(&self, _: UserId) -> Result<Vec<DeadPush>, Refusal> {
        Ok(vec![dead_push()])
    }

    async fn check_file_store(&self, cursor: Option<String>, _: Orphans) -> Result<CheckedFiles, Refusal> {
        Ok(CheckedFiles { next: cursor, ..CheckedFiles::default() })
    }

    async fn replay_pushes(&self, user: UserId) -> Result<(), Refusal> {
        self.record(format!("replay {user}"));
        Ok(())
    }
}

fn identity(cell: &str) -> CellIdentity {
    CellIdentity { cluster: "local".parse().unwrap(), cell: cell.parse().unwrap(), incarnation: Incarnation::new(1) }
}

async fn client(recorder: &Recorder, token: &str, cell: &str) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let service = cell_admin::users_service(recorder.clone(), TOKEN.parse::<cell_admin::Token>().unwrap().into());
    tokio::spawn(
        tonic::transport::Server::builder().add_service(service).serve_with_incoming(TcpListenerStream::new(listener)),
    );
    let fence = Fence { identity: identity(cell), term: OperatorTerm::new(0) };
    Client::new(&address, &token.parse().unwrap(), fence).unwrap()
}

#[tokio::test]
async fn requests_and_responses_arrive_as_they_were_sent() {
    let recorder = Recorder::default();
    let client = client(&recorder, TOKEN, "c0").await;
    let phone = "phone".parse().unwrap();
    assert_eq!(client.revoke_tokens(&alice(), Some(&phone)).await.unwrap(), Timestamp::from_millis(7));
    assert_eq!(client.describe_user(&alice(), Some(conversation())).await.unwrap(), details());
    let undelivered = client.list_undelivered(&alice(), PlacementKey::new(7)).await.unwrap();
    assert_eq!(undelivered, Undelivered { conversations: vec![conversation()], next: Some(PlacementKey::new(7)) });
    let results = client.search_conversations(&alice(), ConversationId::FIRST).await.unwrap();
    assert_eq!(results, SearchResults { conversations: details().conversations, next: Some(ConversationId::FIRST) });
    let messages = client.list_messages(&alice(), conversation(), Some(3)).await.unwrap();
    assert_eq!(messages, Page { frame: "messages after Some(3)".into(), next: Some(3) });
    let members = client.list_members(&alice(), conversation(), None).await.unwrap();
    assert_eq!(members, Page { frame: "members for alice: true".into(), next: None });
    let part = client.erase_conversation(&alice(), conversation(), Cseq::ZERO, None).await.unwrap();
    assert_eq!(part, ErasedPart { messages: 3, reactions: 2, rest: Remainder::After(Cseq::new(4)) });
    let part = client.erase_conversation(&alice(), conversation(), Cseq::new(4), None).await.unwrap();
    assert_eq!(part.rest, Remainder::Nothing(erased()));
    let refused = client.erase_user(&alice(), &[erased()], None).await;
    assert!(matches!(refused, Err(Error::Refused(Refusal::NotLeader { .. }))));
    assert_eq!(client.dead_pushes(&alice()).await.unwrap(), [dead_push()]);
    client.replay_pushes(&alice()).await.unwrap();
    assert_eq!(
        *recorder.0.lock().unwrap(),
        ["revoke alice Some(\"phone\")", "describe alice true", "erase alice true", "replay alice"]
    );
}

#[tokio::test]
async fn calls_with_a_wrong_token_or_for_another_cell_are_refused() {
    let recorder = Recorder::default();
    let unauthorized = client(&recorder, "fedcba9876543210fedcba9876543210", "c0").await;
    assert!(matches!(unauthorized.revoke_tokens(&alice(), None).await, Err(Error::Unauthenticated)));
    let misdirected = client(&recorder, TOKEN, "c1").await;
    assert!(matches!(misdirected.describe_user(&alice(), None).await, Err(Error::Refused(Refusal::OtherCell(_)))));
    assert!(matches!(misdirected.erase_user(&alice(), &[], None).await, Err(Error::Refused(Refusal::OtherCell(_)))));
    assert!(recorder.0.lock().unwrap().is_empty());
}
