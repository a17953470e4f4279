//! Tests of the settings: errors name the invalid field, and secrets are not shown.

use cell_push::{Provider, Settings, SettingsError};
use serde_json::{Value, json};

use crate::fixture::Fixture;
use crate::keys;

/// The minimal settings that enable all providers.
fn complete() -> Value {
    let account: Value = serde_json::from_str(include_str!("service-account.json")).unwrap();
    let (pem, _) = keys::elliptic();
    json!({
        "fcm": {"serviceAccount": account},
        "apns": {"key": pem, "keyId": "ABC123DEFG", "teamId": "DEF123GHIJ", "topic": "com.example.chat"},
        "webPush": {"privateKey": pem, "subject": "https://chat.example/contact"},
        "webhook": {"url": "https://hooks.example/secret-path", "secret": "a long and random text"},
        "sns": {"accessKeyId": "AKID", "secretAccessKey": "sns-secret", "applications": [crate::sns::ANDROID]},
        "azure": {
            "connectionString": "Endpoint=sb://chat.example/;SharedAccessKeyName=send;SharedAccessKey=azure-secret=",
            "hub": "chat",
        },
        "oneSignal": {"appId": crate::one_signal::APP, "apiKey": "os-secret"},
    })
}

fn check(settings: Value) -> Result<(), SettingsError> {
    serde_json::from_value::<Settings>(settings).unwrap().validate()
}

#[test]
fn minimal_settings_enable_all_providers() {
    let fixture = Fixture::new(complete());
    for provider in Provider::ALL {
        assert!(fixture.pusher.supports(provider), "{provider}");
    }
    assert_eq!(fixture.pusher.web_push_public_key().map(str::len), Some(87));
}

#[test]
fn an_error_names_the_invalid_setting() {
    for (field, bad) in [
        ("fcm.baseUrl", "http://fcm.example"),
        ("fcm.serviceAccount.private_key", "-----BEGIN PRIVATE KEY-----"),
        ("fcm.serviceAccount.project_id", "../other"),
        ("fcm.serviceAccount.token_uri", "oauth2.googleapis.com"),
        ("apns.key", "AuthKey_ABC123DEFG.p8"),
        ("apns.keyId", ""),
        ("apns.topic", "com.example\nchat"),
        ("apns.baseUrl", ""),
        ("webPush.privateKey", "AAAA"),
        ("webPush.subject", "push@example.org"),
        ("webhook.url", "http://hooks.example"),
        ("webhook.secret", "short"),
        ("sns.accessKeyId", "AKID/other"),
        ("sns.secretAccessKey", ""),
        ("sns.baseUrl", "http://sns.example"),
        ("azure.connectionString", "Endpoint=sb://chat.example/;SharedAccessKeyName=send"),
        ("azure.connectionString", "Endpoint=http://chat.example/;SharedAccessKeyName=send;SharedAccessKey=k"),
        ("azure.hub", "chat/messages?x"),
        ("oneSignal.appId", "chat"),
        ("oneSignal.apiKey", "two\nlines"),
        ("oneSignal.baseUrl", "http://onesignal.example"),
    ] {
        let mut settings = complete();
        *settings.pointer_mut(&format!("/{}", field.replace('.', "/"))).unwrap_or(&mut Value::Null) = json!(bad);
        if field.ends_with("baseUrl") {
            settings[field.split_once('.').unwrap().0]["baseUrl"] = json!(bad);
        }
        assert_eq!(check(settings).map_err(|error| error.field), Err(field));
    }
    let mut settings = complete();
    settings["webPush"]["allowedHosts"] = json!(["*"]);
    let error = check(settings).unwrap_err();
    assert_eq!(error.to_string(), "webPush.allowedHosts is not a list of host names, each with an optional *. prefix");
    for applications in [
        json!([]),
        json!(["arn:aws:sns:eu-west-1:123456789012:topic"]),
        json!(["arn:aws:sns:eu-west-1:123456789012:app/WNS/chat"]),
        json!(["arn:aws:sns:a.example/:123456789012:app/GCM/chat"]),
    ] {
        let mut settings = complete();
        settings["sns"]["applications"] = applications;
        assert_eq!(check(settings).map_err(|error| error.field), Err("sns.applications"));
    }
}

#[test]
fn an_unknown_setting_is_an_error() {
    for pointer in ["", "/fcm", "/apns", "/webPush", "/webhook", "/sns", "/azure", "/oneSignal"] {
        let mut settings = complete();
        settings.pointer_mut(pointer).unwrap()["enabeld"] = json!(true);
        assert!(serde_json::from_value::<Settings>(settings).is_err(), "{pointer}");
    }
}

#[test]
fn secrets_are_not_shown() {
    let settings: Settings = serde_json::from_value(complete()).unwrap();
    let shown = format!("{settings:?} {:?}", Fixture::new(complete()).pusher);
    for secret in ["PRIVATE KEY", "a long and random text", "secret-path", "sns-secret", "azure-secret", "os-secret"] {
        assert!(!shown.contains(secret), "{secret}: {shown}");
    }
    assert!(shown.contains("com.example.chat"));
}
