//! What an import does when the cluster refuses a reservation, against a scripted server on loopback.

use std::io::{BufRead, BufReader, Read};
use std::net::{TcpListener, TcpStream};

use operator_terminal::progress::Progress;

use super::*;
use crate::{Api, upload};

/// Answers one request as an empty cluster would, and returns its line and body. `None` if the client sent nothing.
fn serve(mut stream: &TcpStream, refusal: &Value) -> Option<(String, Value)> {
    let mut reader = BufReader::new(stream);
    let head: Vec<_> = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let len = head.iter().find_map(|line| line.strip_prefix("content-length: ")).map_or(0, |len| len.parse().unwrap());
    let body: Value = serde_json::from_reader(reader.take(len)).unwrap_or_default();
    let problem = |status: u16| json!({"status": status, "name": "any", "detail": "why"});
    let response = match head.first()? {
        line if line.starts_with("GET") => problem(404),
        line if line.starts_with("POST /v1/files") => refusal.clone(),
        _ if body["msgs"][0]["re"] == 1 => problem(400),
        _ => json!({"status": 200}),
    };
    write!(stream, "HTTP/1.1 {} -\r\nconnection: close\r\n\r\n{response}", response["status"]).unwrap();
    Some((head[0].clone(), body))
}

/// The report, and the body of the message if it was imported.
async fn import_with(status: u16, detail: &str) -> (Value, Value) {
    let message = json!({"date_unixtime": "1767261600", "from_id": "user2", "file": "files/a.txt"});
    let chat = json!({"type": "personal_chat", "id": 2, "messages": [message]}).to_string();
    let export = read_zip("telegram", &[("result.json", chat.as_bytes()), ("files/a.txt", b"a")], &["--account", "1"]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, refusal) =
        (listener.local_addr().unwrap(), json!({"status": status, "name": "any", "detail": detail}));
    let server = tokio::task::spawn_blocking(move || {
        listener.incoming().map_while(|stream| serve(&stream.unwrap(), &refusal)).collect::<Vec<_>>()
    });
    let api = Api::new(&[format!("http://{address}")], "key").unwrap();
    let report = Box::pin(upload(export.unwrap(), &api, &mut Progress::hidden())).await;
    drop(TcpStream::connect(address).unwrap());
    let (_, mut last) = server.await.unwrap().pop().unwrap();
    (json!(report.unwrap()), last.pointer_mut("/msgs/0/body").map(Value::take).unwrap_or_default())
}

#[tokio::test]
async fn a_file_that_the_cluster_can_never_take_is_skipped_and_named() {
    for (status, detail, reason) in [
        (400, "attachments are not configured on this cluster", "filesDisabled"),
        (404, "no such route; see GET /v1/openapi.json", "filesDisabled"),
        (413, "size is 2, but files.sizeMax is 1 bytes", "fileTooLarge"),
    ] {
        let (report, body) = import_with(status, detail).await;
        assert_eq!((skipped(&report), body), (json!({reason: 1}), json!("[file: a.txt]")));
        assert_eq!([&report["imported"], &report["files"]], [1, 0]);
    }
}

#[tokio::test]
async fn any_other_refusal_holds_back_the_message() {
    let (report, body) = import_with(413, "limit reached: unattached files per user and conversation").await;
    assert!(report["conversations"][0]["error"].as_str().unwrap().contains("unattached"), "{report}");
    assert_eq!((&report["imported"], body), (&json!(0), Value::Null));
}
