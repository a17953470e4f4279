//! Decides which notifications a device gets, and when. It performs no I/O.

use cell_types::{MediaType, PushChoice, PushRegistration};
use jiff::tz::TimeZone;
use std::time::Duration;

use cell_core::mailboxes::Counterpart;
use cell_core::mailboxes::Message;
use cell_core::messages::content;
use cell_core::users::PushDevice;
use cell_core::users::{PendingPushes, PushItem};
use cell_push::{Notification, Origin, Sender, Text};
use cell_types::{Timestamp, Useq, UserId};

/// The delay from a message until the check whether a device has it. Connected devices ack within a second.
pub(super) const GRACE: Duration = Duration::from_secs(4);

/// A message that another device has is pushed only if it is not read there within this time.
const READ_WITHIN: Duration = Duration::from_secs(10);

/// Older messages cause no notification, because users do not want to be woken for them.
pub(super) const MESSAGE_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// The text that a device shows for a message that is not text.
const NO_TEXT: &str = "New message";

/// In a direct conversation, a system message must not appear under the other user's name.
const SYSTEM_TITLE: &str = "System message";

/// Quiet hours in a time zone are checked this often.
const ZONE_CHECK_MINUTES: u16 = 15;

/// The next action for a device.
#[derive(Debug, PartialEq)]
pub(super) enum Plan<'a> {
    /// Send these notifications in order. After the last one, the device has been notified of everything up to `upto`.
    Notify { news: Vec<(&'a PushItem, Notification)>, upto: Useq },
    /// Send nothing for this long.
    Wait(Duration),
}

/// How long an ack may still take, if the user had everything until recently. A check that an earlier message caused
/// may see a new one. A message that is dated far in the future gets no further wait.
pub(super) fn grace_left(due: &PendingPushes, now: Timestamp) -> Option<Duration> {
    let since = due.since.filter(|since| *since <= now.plus(GRACE))?;
    Some(since.plus(GRACE).since(now)).filter(|left| !left.is_zero())
}

pub(super) fn plan<'a>(due: &'a PendingPushes, device: &PushDevice, now: Timestamp) -> Plan<'a> {
    if let Some(left) = quiet_left(&device.registration, now) {
        return Plan::Wait(left);
    }
    let needs_push = |news: &&PushItem| news.useq > device.notified && now.since(news.at) < MESSAGE_AGE_MAX;
    let held = due.items.iter().filter(needs_push).find_map(|news| Some((news.useq, time_to_read(due, news, now)?)));
    let upto = held.map_or(due.head, |(useq, _)| Useq::new(useq.get() - 1));
    let ready = due.items.iter().filter(needs_push).filter(|news| news.useq <= upto);
    let news: Vec<_> = ready.map(|news| (news, notification(due, device, news, now))).collect();
    match held {
        Some((_, left)) if news.is_empty() => Plan::Wait(left),
        _ => Plan::Notify { news, upto },
    }
}

/// How much longer a message may be read on the device that has it. An open tab acks by itself, even if no user is
/// watching it.
fn time_to_read(due: &PendingPushes, news: &PushItem, now: Timestamp) -> Option<Duration> {
    let left = news.unread_since.plus(READ_WITHIN).since(now);
    (news.useq <= due.acked && !left.is_zero() && left <= 2 * READ_WITHIN).then_some(left)
}

/// How long the quiet hours last at least. A zone's clocks may change meanwhile.
fn quiet_left(registration: &PushRegistration, now: Timestamp) -> Option<Duration> {
    let quiet = registration.quiet?;
    let zone = registration.zone.as_deref().and_then(|name| TimeZone::get(name).ok());
    let time = zone
        .as_ref()
        .unwrap_or(&TimeZone::UTC)
        .to_datetime(jiff::Timestamp::from_millisecond(now.as_millis().try_into().ok()?).ok()?);
    let left =
        quiet.minutes_left(60 * u16::from(time.hour().unsigned_abs()) + u16::from(time.minute().unsigned_abs()))?;
    Some(Duration::from_mins(u64::from(if zone.is_some() { left.min(ZONE_CHECK_MINUTES) } else { left })))
}

fn notification(due: &PendingPushes, device: &PushDevice, news: &PushItem, now: Timestamp) -> Notification {
    let mut notification = Notification {
        // Members of a group may use the same device IDs.
        id: format!("{}.{}.{:016x}.{}", news.conversation, news.cseq, due.user.placement().get(), device.device),
        user: due.user.to_string(),
        conversation: news.conversation.to_string(),
        text: None,
        origin: None,
        key: None,
        data: None,
        unread: u32::try_from(due.unread).unwrap_or(u32::MAX),
        ttl: MESSAGE_AGE_MAX.saturating_sub(now.since(news.at)),
    };
    if device.registration.shows_text {
        show_text(&mut notification, news, now);
    }
    notification
}

/// Adds all that only a device with `text` gets.
pub(super) fn show_text(notification: &mut Notification, news: &PushItem, now: Timestamp) {
    notification.text = Some(text(news, sender(news).map(UserId::as_str)));
    (notification.origin, notification.key) = (origin(news), news.key.clone());
    if let Some(message) = quotable(news) {
        // A message that arrived late from another cell expires sooner than its notification would.
        notification.ttl = message.exp.map_or(notification.ttl, |exp| exp.since(now).min(notification.ttl));
        if let PushChoice::Custom { data: Some(data), .. } = &message.flags.extras().push {
            notification.data = Some(String::from_utf8_lossy(data.as_bytes()).into());
        }
    }
}

/// A provider keeps the text for a device that is off, and would show it after the message has expired.
fn quotable(news: &PushItem) -> Option<&Message> {
    news.message.as_ref().filter(|message| message.exp.is_none_or(|exp| exp.since(message.ts) >= MESSAGE_AGE_MAX))
}

fn is_system(news: &PushItem) -> bool {
    news.message.as_ref().is_some_and(|message| message.flags.system)
}

/// `None` for a system message, and in a group while the item lacks its message.
pub(super) fn sender(news: &PushItem) -> Option<&UserId> {
    match &news.with {
        _ if is_system(news) => None,
        Counterpart::User(user) => Some(user),
        Counterpart::Group { .. } => news.message.as_ref().map(|message| &message.sender),
    }
}

/// The origin without the sender's profile.
fn origin(news: &PushItem) -> Option<Origin> {
    if is_system(news) {
        return Some(Origin::System);
    }
    sender(news).map(|user| Origin::User(Sender { user: user.to_string(), name: None, avatar: None }))
}

/// Adds the sender's profile to a notification that has a text.
pub(super) fn show_profile(notification: &mut Notification, news: &PushItem, profile: Sender) {
    let name = profile.name.as_deref().filter(|name| !name.trim().is_empty());
    notification.text = Some(text(news, Some(name.unwrap_or(&profile.user))));
    notification.origin = Some(Origin::User(profile));
}

fn text(news: &PushItem, sender: Option<&str>) -> Text {
    let message_text = quotable(news).and_then(|message| content::text(message.body.as_ref()?.as_bytes()));
    let extras = quotable(news).map(|message| message.flags.extras());
    let attachment = extras.and_then(|extras| extras.attachment).map(|media_type| attachment_name(media_type).into());
    let message_text = message_text.filter(|message_text| !message_text.is_empty()).or(attachment);
    let title = match &news.with {
        Counterpart::Group { name, .. } => name,
        Counterpart::User(_) => sender.unwrap_or(SYSTEM_TITLE),
    };
    let body = match (&news.with, sender, message_text) {
        (Counterpart::Group { .. }, Some(sender), Some(message_text)) => format!("{sender}: {message_text}"),
        (_, _, message_text) => message_text.as_deref().unwrap_or(NO_TEXT).to_owned(),
    };
    match extras.map(|extras| &extras.push) {
        Some(PushChoice::Custom { title: own_title, body: own_body, .. }) => {
            Text { title: own_title.as_deref().unwrap_or(title).to_owned(), body: own_body.clone().unwrap_or(body) }
        }
        _ => Text { title: title.to_owned(), body },
    }
}

fn attachment_name(media_type: MediaType) -> &'static str {
    match media_type.as_str().split_once('/') {
        Some(("image", _)) => "Photo",
        Some(("video", _)) => "Video",
        Some(("audio", _)) => "Audio",
        _ => "File",
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Body, ConversationId, Cseq, Eseq, PushRegistration, QuietHours, Useq};

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);
    const MIDNIGHT: Timestamp = Timestamp::from_millis(1_790_035_200_000);

    fn device(notified: u64, shows_text: bool, quiet: Option<QuietHours>) -> PushDevice {
        let registration =
            PushRegistration { provider: "fcm".into(), token: "x".into(), shows_text, quiet, app: None, zone: None };
        PushDevice { device: "phone".parse().unwrap(), registration, notified: Useq::new(notified) }
    }

    fn news(useq: u64, body: &str) -> PushItem {
        let conversation = ConversationId::direct(&"alice".parse().unwrap(), &"bob".parse().unwrap());
        let message = Message {
            cseq: Cseq::new(useq),
            eseq: Eseq::new(useq),
            sender: "alice".parse().unwrap(),
            mid: None,
            ts: MIDNIGHT,
            body: Some(Body::from_checked(body.to_owned().into())),
            revision: 0,
            re: None,
            reactions: Vec::new(),
            flags: cell_core::messages::MessageFlags::default(),
            exp: None,
        };
        let with = Counterpart::User("alice".parse().unwrap());
        PushItem {
            conversation,
            with,
            useq: Useq::new(useq),
            cseq: message.cseq,
            at: MIDNIGHT,
            unread_since: MIDNIGHT,
            message: Some(message),
            key: None,
            heads: Vec::new(),
            needs_mention: false,
        }
    }

    fn due(news: Vec<PushItem>) -> PendingPushes {
        PendingPushes {
            user: "bob".parse().unwrap(),
            devices: Vec::new(),
            head: Useq::new(99),
            acked: Useq::ZERO,
            since: None,
            unread: 7,
            items: news,
            muted: Vec::new(),
        }
    }

    fn planned_texts(plan: Plan<'_>) -> Vec<Option<Text>> {
        let Plan::Notify { news: notified, .. } = plan else { panic!("{plan:?}") };
        notified.into_iter().map(|(_, notification)| notification.text).collect()
    }

    #[test]
    fn a_device_is_notified_of_new_messages_with_text_only_if_allowed() {
        let due =
            due(vec![news(3, "\"old\""), news(5, "\"hello\""), news(6, r#"{"text":"hi","x":1}"#), news(7, "[1]")]);
        let text = |body: &str| Some(Text { title: "alice".into(), body: body.into() });
        assert_eq!(
            planned_texts(plan(&due, &device(3, true, None), MIDNIGHT)),
            [text("hello"), text("hi"), text(NO_TEXT)]
        );
        assert_eq!(planned_texts(plan(&due, &device(3, false, None), MIDNIGHT)), [None, None, None]);
    }

    fn in_group(news: PushItem) -> PushItem {
        PushItem { with: Counterpart::Group { name: "Trip".into(), members: 3 }, ..news }
    }

    fn shown(news: &PushItem, profile: Option<Sender>) -> (String, Option<Origin>) {
        let mut notification = notification(&due(Vec::new()), &device(0, true, None), news, MIDNIGHT);
        profile.into_iter().for_each(|profile| show_profile(&mut notification, news, profile));
        let Text { title, body } = notification.text.unwrap();
        (format!("{title} / {body}"), notification.origin)
    }

    #[test]
    fn a_profile_name_replaces_the_user_id_unless_it_is_blank() {
        let alice = |name: &str| Some(Sender { user: "alice".into(), name: Some(name.into()), avatar: None });
        let direct = news(5, "\"hi\"");
        assert_eq!(shown(&direct, alice("Alice L.")), ("Alice L. / hi".into(), alice("Alice L.").map(Origin::User)));
        assert_eq!(shown(&direct, alice(" ")).0, "alice / hi");
        assert_eq!(shown(&in_group(direct.clone()), alice("Alice L.")).0, "Trip / Alice L.: hi");
        assert_eq!(shown(&in_group(direct), None).0, "Trip / alice: hi");
    }

    #[test]
    fn a_system_message_names_no_user() {
        let mut direct = news(5, "\"shipped\"");
        direct.message.as_mut().unwrap().flags.system = true;
        assert_eq!(shown(&direct, None), ("System message / shipped".into(), Some(Origin::System)));
        assert_eq!(shown(&in_group(direct), None), ("Trip / shipped".into(), Some(Origin::System)));
    }

    #[test]
    fn what_another_device_has_is_pushed_once_it_has_stayed_unread() {
        let (due, phone) = (PendingPushes { acked: Useq::new(5), ..due(vec![news(5, "1")]) }, device(0, false, None));
        assert_eq!(plan(&due, &phone, MIDNIGHT.plus(GRACE)), Plan::Wait(READ_WITHIN - GRACE));
        assert_eq!(planned_texts(plan(&due, &phone, MIDNIGHT.plus(READ_WITHIN))), [None]);
    }

    #[test]
    fn no_provider_keeps_a_text_for_longer_than_its_message_stays() {
        let expiring_after = |hours: u32| {
            let mut news = news(5, "\"4711\"");
            news.message.as_mut().unwrap().exp = Some(MIDNIGHT.plus(HOUR * hours));
            news
        };
        let notified =
            planned_texts(plan(&due(vec![expiring_after(23), expiring_after(24)]), &device(0, true, None), MIDNIGHT));
        assert_eq!(notified.into_iter().map(|text| text.unwrap().body).collect::<Vec<_>>(), [NO_TEXT, "4711"]);

        let now = MIDNIGHT.plus(HOUR * 10);
        let late = PushItem { at: now, ..expiring_after(24) };
        let kept = |shows_text| notification(&due(Vec::new()), &device(0, shows_text, None), &late, now).ttl;
        assert_eq!([true, false].map(kept), [HOUR * 14, MESSAGE_AGE_MAX], "it came late from another cell");
    }

    #[test]
    fn every_message_has_its_time_for_an_ack_but_not_by_a_wrong_clock() {
        let left = |since| grace_left(&PendingPushes { since, ..due(Vec::new()) }, MIDNIGHT.plus(GRACE));
        assert_eq!(left(Some(MIDNIGHT.plus(GRACE / 4))), Some(GRACE / 4));
        assert_eq!([None, Some(MIDNIGHT), Some(MIDNIGHT.plus(HOUR))].map(left), [None; 3]);
    }

    #[test]
    fn json_in_a_string_of_a_body_is_not_unpacked() {
        let news = news(5, r#"{"$serde_json::private::RawValue":"\"inside\""}"#);
        assert_eq!(text(&news, Some("alice")).body, NO_TEXT);
    }

    #[test]
    fn quiet_hours_defer_a_push_and_old_messages_cause_none() {
        let (night, due) = (Some(QuietHours { from_min: 1_320, to_min: 420 }), due(vec![news(5, "1")]));
        let at = |hours: u32| plan(&due, &device(0, true, night), MIDNIGHT.plus(HOUR * hours));
        assert_eq!(at(1), Plan::Wait(HOUR * 6));
        assert_eq!(planned_texts(at(7)).len(), 1);
        assert!(planned_texts(plan(&due, &device(0, true, None), MIDNIGHT.plus(HOUR * 24))).is_empty());
    }

    #[test]
    fn quiet_hours_follow_the_clocks_of_their_zone() {
        let quiet = Some(cell_types::QuietHours { from_min: 22 * 60, to_min: 7 * 60 });
        let berlin = PushRegistration { quiet, zone: Some("Europe/Berlin".into()), ..PushRegistration::default() };
        let is_quiet = |time: &str| {
            let millis = time.parse::<jiff::Timestamp>().unwrap().as_millisecond();
            quiet_left(&berlin, Timestamp::from_millis(millis.unsigned_abs())).is_some()
        };
        assert_eq!(
            ["2027-01-10T05:30:00Z", "2027-07-10T05:30:00Z", "2027-07-10T20:30:00Z"].map(is_quiet),
            [true, false, true]
        );
    }
}
