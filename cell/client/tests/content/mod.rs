//! Files, search, and the helpers that read a body.

use cell_client::{Client, Cseq, Error, FileId, Message, Progress, Search, TransferError, Update, to_body};
use cell_protocol::{Command, SearchFilter};
use serde_json::json;
use tokio::io::{AsyncWriteExt, duplex};
use tokio::time::timeout;

use crate::fake::{Fake, conversation, user};
use crate::{NO_FAULTS, TIME_MAX, connect, next};

fn bytes(len: usize) -> Vec<u8> {
    (0..=250).cycle().take(len).collect()
}

fn numbers(messages: &[Message]) -> Vec<u64> {
    messages.iter().map(|message| message.cseq.get()).collect()
}

#[tokio::test]
async fn a_file_streams_up_and_down_with_progress() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    // Spawning also checks that the futures are `Send`.
    let transfers = tokio::spawn(async move {
        let (data, mut copy, mut up, mut down) = (bytes(300_000), Vec::new(), Vec::new(), Vec::new());
        let file = client.upload(user("bob"), "a.png", 300_000, &data[..], |step| up.push(step)).await.unwrap();
        assert_eq!((file.id, &*file.media_type, &*file.sha256), (FileId::LAST, "image/png", "ab"));
        client.download(file.conversation, file.id, &mut copy, |step| down.push(step)).await.unwrap();
        assert!(copy == data);
        (up, down)
    });
    let (up, down) = transfers.await.unwrap();
    let end = Progress { transferred: 300_000, total: 300_000 };
    assert_eq!((up.len(), up.last(), down.last()), (5, Some(&end), Some(&end)));
}

#[tokio::test]
async fn dropping_an_upload_closes_its_connection() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    let (mut writer, source) = duplex(1);
    tokio::select! {
        result = client.upload(user("bob"), "a.png", 1000, source, |_| {}) => panic!("{result:?}"),
        written = writer.write_all(&[0; 500]) => written.unwrap(),
    }
    timeout(TIME_MAX, fake.until(|state| state.files.incomplete == 1)).await.unwrap();
}

#[tokio::test]
async fn a_source_of_another_size_or_an_invalid_name_stores_nothing() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    // The second source has its extra byte just after a full chunk.
    for (size, len) in [(10, 11), (65_536, 65_537), (10, 9)] {
        let result = client.upload(user("bob"), "a.png", size, &bytes(len)[..], |_| {}).await;
        assert!(matches!(result, Err(TransferError::WrongSize { .. })), "{result:?}");
    }
    let result = client.reserve_file(user("bob"), "../a.png", 1).await;
    assert!(matches!(result, Err(TransferError::InvalidName { .. })), "{result:?}");
    assert_eq!(fake.state().files.requests, Vec::<String>::new());
}

#[tokio::test]
async fn a_refused_upload_names_the_cause_and_can_be_repeated() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    let problem = r#"{"name":"unavailable","detail":"the store is down"}"#;
    fake.state().files.responses = vec![format!("HTTP/1.1 503 Unavailable\r\nretry-after: 2\r\n\r\n{problem}")];
    let reservation = client.reserve_file(user("bob"), "a.png", 1).await.unwrap();
    let error = client.upload_reserved(&reservation, &b"x"[..], |_| {}).await.unwrap_err();
    let refusal = error.refusal().unwrap();
    assert!(error.is_temporary());
    assert_eq!((&*refusal.message, refusal.retry_after.unwrap().as_secs()), ("the store is down", 2));
    client.upload_reserved(&reservation, &b"x"[..], |_| {}).await.unwrap();
    assert_eq!(fake.state().files.bytes, b"x");
}

#[tokio::test]
async fn a_download_follows_a_redirect_and_notices_a_wrong_length() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    let store = fake.url.replace("ws://", "http://").replace("/v1/ws", "/bucket/object");
    fake.state().files.bytes = b"photo".to_vec();
    let download = async |response: String| {
        fake.state().files.responses = vec![response];
        let mut copy = Vec::new();
        client.download(conversation(), FileId::LAST, &mut copy, |_| {}).await.map(|_| copy)
    };
    assert_eq!(download(format!("HTTP/1.1 307 Moved\r\nlocation: {store}\r\n\r\n")).await.unwrap(), b"photo");
    assert_eq!(fake.state().files.requests, ["GET /v1/files/one?sig=abc HTTP/1.1", "GET /bucket/object HTTP/1.1"]);
    let short = download("HTTP/1.1 200 OK\r\n\r\npho".into()).await;
    assert!(matches!(short, Err(TransferError::Interrupted { .. })), "{short:?}");
    let long = download("HTTP/1.1 200 OK\r\n\r\nphotograph".into()).await;
    assert!(matches!(long, Err(TransferError::InvalidResponse { .. })), "{long:?}");
}

#[tokio::test]
async fn a_message_keeps_its_files_in_the_outbox_file() {
    let folder = tempfile::tempdir().unwrap();
    let start = async |url: &str| {
        let builder = Client::builder("phone".parse().unwrap()).url(url).token("jwt");
        builder.outbox(folder.path().join("outbox")).start().await.unwrap()
    };
    let (offline, _) = start("no url").await;
    let (files, re) = ([FileId::FIRST, FileId::LAST], Some(Cseq::new(1)));
    drop(offline.send_files(user("bob"), re, "photos", &files).await.unwrap());
    let too_many = offline.send_files(user("bob"), None, "photos", &[FileId::FIRST; 11]).await;
    assert!(matches!(too_many, Err(Error::Body { .. })), "{too_many:?}");
    offline.close().await;

    let fake = Fake::start(1, NO_FAULTS).await;
    let (_client, mut updates) = start(&fake.url).await;
    while !matches!(next(&mut updates).await, Update::Sent(_)) {}
    let expected = (to_body("photos").unwrap(), re, files.to_vec());
    let sent = fake.state().commands.iter().find_map(|command| match command.clone() {
        Command::Send { body, re, files, .. } => Some((body, re, files)),
        _ => None,
    });
    assert_eq!(sent, Some(expected));
}

#[tokio::test]
async fn a_search_skips_empty_pages_and_a_thread_collects_all_pages() {
    let fake = Fake::start(1, NO_FAULTS).await;
    (0..8).for_each(|_| fake.send_from_bob("hello"));
    let (client, _updates) = connect(&fake).await;
    let search = Search::everywhere().text("hello").sent_by(user("bob")).mentioning(user("alice")).limit(7);
    let first = client.search(&search, None).await.unwrap();
    let second = client.search(&search, first.next).await.unwrap();
    let last = client.search(&search, second.next).await.unwrap();
    assert_eq!([&first.messages, &second.messages, &last.messages].map(|page| numbers(page)), [&[6][..], &[3], &[]]);
    assert_eq!(last.next, None);
    let filter =
        SearchFilter { q: Some("hello".into()), from: Some(user("bob")), mentions: Some(user("alice")), re: None };
    let command = Command::Search { conversation: None, filter, cursor: None, limit: Some(7) };
    assert!(fake.state().commands.contains(&command));
    assert_eq!(numbers(&client.thread(conversation(), Cseq::new(1)).await.unwrap()), [3, 6]);
}

#[tokio::test]
async fn text_mentions_and_files_are_read_from_a_body_of_any_shape() {
    let fake = Fake::start(1, NO_FAULTS).await;
    fake.send_from_bob("plain");
    let mut message = fake.state().messages[0].clone();
    let mut read = |body: serde_json::Value| {
        message.body = Some(to_body(&body).unwrap());
        (message.text(), message.mentions().len(), message.files().into_iter().map(|file| file.id).collect::<Vec<_>>())
    };
    assert_eq!(read(json!("plain")), (Some("plain".into()), 0, vec![]));
    let files = json!([7, {"id": 1, "name": "a"}, {"id": FileId::LAST, "name": "a.png"}]);
    let body = json!({"text": "hi", "mentions": vec!["bob"; 70], "files": files});
    assert_eq!(read(body), (Some("hi".into()), 64, vec![FileId::LAST]));
    for other in [json!({"text": 1, "mentions": "bob", "files": {}}), json!(["hi"]), json!(null)] {
        assert_eq!(read(other), (None, 0, vec![]));
    }
}
