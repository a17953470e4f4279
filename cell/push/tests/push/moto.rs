//! Amazon SNS against moto, which checks signatures and IAM permissions. `MOTO_PYTHON` names a Python that has moto.

use std::io::{BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout, Command, Stdio};

use cell_push::{Notification, Outcome, Provider, Text};
use serde_json::{Value, json};

use crate::fixture::{Fixture, hello};

/// `sns_server.py`, which exits when its input is closed.
struct Moto {
    process: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Moto {
    fn start() -> Self {
        let python = std::env::var_os("MOTO_PYTHON").expect("MOTO_PYTHON is set, as by need_moto in tools/programs.sh");
        let mut command = Command::new(python);
        // Without the environment, boto3 finds no real credentials, profile or proxy.
        command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").args(["-c", include_str!("sns_server.py")]);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap()).lines();
        Self { process, output }
    }

    fn read(&mut self) -> Value {
        serde_json::from_str(&self.output.next().expect("moto is running").unwrap()).unwrap()
    }

    /// Returns the messages that each endpoint has received.
    fn stop(mut self) -> Value {
        drop(self.process.stdin.take());
        let received = self.read();
        assert!(self.process.wait().unwrap().success());
        received
    }
}

#[tokio::test]
#[ignore = "long"]
async fn sns_accepts_our_signature_and_reports_dead_endpoints() {
    let mut moto = Moto::start();
    let setup = moto.read();
    let endpoint = |name: &str| setup["endpoints"][name].as_str().unwrap();
    let fixture = Fixture::new(json!({"sns": setup["settings"]}));
    let text = Text { title: "Zoë".into(), body: "1 + 1 = 2 & \"more\" 🦀".into() };
    let notification = Notification { text: Some(text.clone()), ..hello() };

    for name in ["android", "ios"] {
        assert_eq!(
            fixture.push_notification(Provider::Sns, endpoint(name), &notification).await,
            Outcome::Delivered,
            "{name}"
        );
    }
    assert_eq!(fixture.badge(Provider::Sns, endpoint("ios")).await, Some(Outcome::Delivered));
    for name in ["disabled", "deleted"] {
        assert_eq!(fixture.push(Provider::Sns, endpoint(name)).await, Outcome::Gone, "{name}");
    }
    let mut wrong = setup["settings"].clone();
    wrong["secretAccessKey"] = json!("another secret");
    let outcome = Fixture::new(json!({"sns": wrong})).push(Provider::Sns, endpoint("android")).await;
    assert!(matches!(&outcome, Outcome::Refused { why } if why.contains("SignatureDoesNotMatch")), "{outcome:?}");

    let received = moto.stop();
    let payloads = |name: &str, platform: &str| -> Vec<Value> {
        let messages = received[endpoint(name)].as_array().unwrap().iter();
        messages.map(|message| serde_json::from_str(message[platform].as_str().unwrap()).unwrap()).collect()
    };
    let [android] = &payloads("android", "GCM")[..] else { panic!("{received}") };
    assert_eq!(android["fcmV1Message"]["message"]["notification"], json!(text));
    let [alert, badge] = &payloads("ios", "APNS")[..] else { panic!("{received}") };
    assert_eq!([&alert["aps"]["alert"], &badge["aps"]], [&json!(text), &json!({"badge": 2})]);
}
