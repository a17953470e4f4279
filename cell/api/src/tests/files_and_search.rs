//! What the routes of attachments and searches pass to the backend.

use cell_core::record::{Recipient, ReserveFile};
use cell_protocol::SearchFilter;
use cell_types::{Cseq, FileId};
use serde_json::json;

use super::*;
use crate::op::{ConversationOp, FileOp, Search, UserOp};

const FILE: &str = "0123456789abcdef0123456789abcdef";

#[tokio::test]
async fn a_reservation_is_named_by_its_idempotency_key() {
    let (api, key) = (TestApi::new(), "01890a5d-ac96-774b-bcce-b302099a8057");
    let json = json!({"from": "a", "to": {"user": "b"}, "name": "a.png", "size": 5}).to_string();
    api.send(request("write", "POST /v1/files").header("idempotency-key", key), json).await;
    let (request, name) = (key.parse().unwrap(), "a.png".parse().unwrap());
    assert_eq!(api.last(), change(Some("a"), ReserveFile::new(Recipient::User(user("b")), request, name, 5)));
}

#[tokio::test]
async fn only_a_request_that_names_files_is_one_about_files() {
    let (api, file) = (TestApi::new(), FILE.parse::<FileId>().unwrap());
    let send = |files: Value| json!({"from": "a", "to": {"conv": group()}, "body": 1, "files": files}).to_string();
    let import = |files: Value| {
        let msgs = json!([{"from": "a", "ts": 1, "body": 1}, {"from": "a", "ts": 1, "body": 2, "files": files}]);
        json!({"conv": group(), "after": 0, "msgs": msgs}).to_string()
    };
    for none in [json!([]), Value::Null] {
        assert!(
            matches!(api.parsed("POST /v1/messages", &send(none.clone())).await, Request::Change(it) if matches!(&it.action, Action::Send(send) if send.files.is_empty()))
        );
        assert!(
            matches!(action(api.parsed("POST /v1/imports", &import(none)).await), Action::Import(it) if it.files.is_empty())
        );
    }
    let sent = api.parsed("POST /v1/messages", &send(json!([FILE, "unknown"]))).await;
    assert!(matches!(action(sent), Action::Send(it) if it.files == [file, FileId::named("unknown")]));
    let imported = api.parsed("POST /v1/imports", &import(json!([FILE]))).await;
    assert!(matches!(action(imported), Action::Import(it) if it.files == [vec![], vec![file]]));
    let link = api.parsed(&format!("GET $C/files/{FILE}"), "").await;
    assert_eq!(link, Request::File(group(), FileOp::Link(file)));
}

#[tokio::test]
async fn a_search_carries_its_decoded_filters() {
    let api = TestApi::new();
    let within = api.parsed("GET $C/search?q=caf%C3%A9+a%2Bb&from=a&mentions=b&re=3&cursor=c&limit=500", "").await;
    let (from, mentions, re) = (Some(user("a")), Some(user("b")), Some(Cseq::new(3)));
    let filter = SearchFilter { q: Some("café a+b".into()), from: from.clone(), mentions, re };
    let search = Search { filter, cursor: Some("c".into()), limit: 100 };
    assert_eq!(within, Request::Conversation(group(), ConversationOp::Search(search)));

    let across = api.parsed("GET /v1/users/b/search?from=a", "").await;
    let search = Search { filter: SearchFilter { from, ..SearchFilter::default() }, cursor: None, limit: 50 };
    assert_eq!(across, Request::User(user("b"), UserOp::Search(search)));
}
