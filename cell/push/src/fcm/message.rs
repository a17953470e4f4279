//! Notifications and badge updates as FCM's JSON.
//!
//! No message has a `collapse_key` or a Web Push `Topic`: after a burst of 20, FCM delivers only one collapsible message in three
//! minutes to a device. Tags replace a conversation's notification on the device instead.

use serde_json::{Value, json};

use crate::apns;
use crate::fit::fit;
use crate::notification::{BADGE_TTL_SECONDS, Badge, Notification, PLACEHOLDER_TEXT, Push};

/// In bytes. FCM counts only part of a message, so this limit is conservative.
const MESSAGE_LEN_MAX: usize = 4096;

/// Which component displays a notification's text on Android and in browsers. Without a text, the app always does.
#[derive(Clone, Copy)]
pub(crate) enum Display {
    /// A "notification message", which FCM always treats as collapsible.
    ByFcm,
    /// A "data message".
    ByApp,
}

impl Display {
    /// From the setting `dataOnly`.
    pub(crate) fn of(data_only: bool) -> Self {
        if data_only { Self::ByApp } else { Self::ByFcm }
    }
}

/// The request's JSON. `envelope` puts FCM's `message`, which names no device yet, into what the receiving service expects.
pub(crate) fn body(push: Push<'_>, display: Display, now: u64, envelope: impl Fn(Value) -> Value) -> Vec<u8> {
    match push {
        Push::Notification(alert) => notification(alert, display, now, envelope),
        Push::Badge(update) => envelope(badge(update, now)).to_string().into_bytes(),
    }
}

fn notification(notification: &Notification, display: Display, now: u64, envelope: impl Fn(Value) -> Value) -> Vec<u8> {
    let Notification { id, user, conversation, unread, .. } = notification;
    let ttl = notification.ttl_seconds();
    fit(notification.text.as_ref(), MESSAGE_LEN_MAX, |text| {
        let mut message = json!({
            "data": {"id": id, "user": user, "conversation": conversation, "unread": unread.to_string()},
            "android": {"priority": "HIGH", "ttl": format!("{ttl}s")},
            "webpush": {"headers": {"TTL": ttl.to_string(), "Urgency": "high"}},
            "apns": {
                "headers": apns_headers(Push::Notification(notification), now),
                "payload": {"aps": {"badge": unread, "sound": "default", "mutable-content": 1}},
            },
        });
        notification.add_details(text, &mut message["data"]);
        // FCM accepts only strings there.
        for field in ["system", "data"] {
            if let Some(value) = message["data"].get_mut(field) {
                *value = value.to_string().into();
            }
        }
        match (text, display) {
            (None, _) => message["apns"]["payload"]["aps"]["alert"] = json!({"body": PLACEHOLDER_TEXT}),
            // FCM copies the text to each platform.
            (Some(text), Display::ByFcm) => {
                message["notification"] = json!(text);
                message["android"]["notification"] = json!({"tag": conversation, "notification_count": unread});
                // Without `renotify`, a browser silently replaces the notification that has the same tag.
                message["webpush"]["notification"] = json!({"tag": conversation, "renotify": true});
                if let Some(avatar) = message["data"].get("senderAvatar").cloned() {
                    message["webpush"]["notification"]["icon"] = avatar;
                }
            }
            (Some(text), Display::ByApp) => {
                message["data"]["title"] = json!(text.title);
                message["data"]["body"] = json!(text.body);
                // Expo on Android displays the message by itself, and reads these names.
                message["data"]["message"] = json!(text.body);
                message["data"]["tag"] = json!(conversation);
                message["data"]["channelId"] = json!("default");
                message["apns"]["payload"]["aps"]["alert"] = json!(text);
            }
        }
        envelope(message).to_string().into_bytes()
    })
}

/// Uses normal priority, because Android demotes an app whose high-priority messages display nothing.
fn badge(badge: &Badge, now: u64) -> Value {
    json!({
        "data": {"type": "badge", "user": badge.user, "unread": badge.unread.to_string()},
        "android": {"priority": "NORMAL", "ttl": format!("{BADGE_TTL_SECONDS}s")},
        // Reaches a browser only if it is connected now, since the browser may insist on displaying something.
        "webpush": {"headers": {"TTL": "0"}},
        "apns": {"headers": apns_headers(Push::Badge(badge), now), "payload": {"aps": {"badge": badge.unread}}},
    })
}

fn apns_headers(push: Push<'_>, now: u64) -> Value {
    apns::headers(push, now).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Origin, Sender, Text};

    fn message(text: Option<&str>, origin: Origin) -> Value {
        let alert = Notification {
            id: "m1".into(),
            user: "alice".into(),
            conversation: "c1".into(),
            text: text.map(|body| Text { title: "Bob".into(), body: body.into() }),
            origin: Some(origin),
            unread: 1,
            ttl: Duration::ZERO,
            data: None,
            key: None,
        };
        serde_json::from_slice(&notification(&alert, Display::ByFcm, 0, |message| message)).unwrap()
    }

    #[test]
    fn the_origin_is_sent_as_strings_and_only_with_a_text() {
        let avatar = "https://a.example/bob.png";
        let bob = Origin::User(Sender { user: "bob".into(), name: Some("Bob".into()), avatar: Some(avatar.into()) });
        let shown = message(Some("hello"), bob.clone());
        assert_eq!(["sender", "senderName", "senderAvatar"].map(|key| &shown["data"][key]), ["bob", "Bob", avatar]);
        assert_eq!(shown["webpush"]["notification"]["icon"], avatar);
        assert_eq!(message(Some("shipped"), Origin::System)["data"]["system"], "true");
        assert!(!message(None, bob).to_string().to_lowercase().contains("bob"));
    }
}
