//! Turns Slack's message markup into plain text: mentions, links, escapes and emoji names. `*bold*` and the like stay.

use std::collections::BTreeMap;

use super::emoji;

/// `names` has the names of users and channels by their ids.
pub(super) fn plain(text: &str, names: &BTreeMap<String, String>) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    // Slack escapes every literal angle bracket, so each pair of them is markup.
    while let Some((before, after)) = rest.split_once('<')
        && let Some((inside, after)) = after.split_once('>')
    {
        out.push_str(before);
        out.push_str(&reference(inside, names));
        rest = after;
    }
    out.push_str(rest);
    let out = out.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&");
    // Every second part is code, where Slack shows no emoji.
    let parts = out.split('`').enumerate().map(|(n, part)| if n % 2 == 0 { with_emoji(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("`")
}

/// The ids of the users whom the text mentions.
pub(super) fn mentions(text: &str) -> impl Iterator<Item = &str> {
    text.split("<@").skip(1).filter_map(|rest| Some(rest.split_once(['|', '>'])?.0))
}

fn reference(inside: &str, names: &BTreeMap<String, String>) -> String {
    let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
    let label = Some(label).filter(|label| !label.is_empty());
    match (target.split_at_checked(1), label) {
        (Some((sign @ ("@" | "#"), id)), _) => {
            format!("{sign}{}", names.get(id).map(String::as_str).or(label).unwrap_or(id))
        }
        (Some(("!", special @ ("here" | "channel" | "everyone"))), _) | (Some(("!", special)), None) => {
            format!("@{special}")
        }
        (Some(("!", _)), Some(label)) => label.to_owned(),
        _ if !target.contains(':') => format!("<{inside}>"),
        // Slack has made a link of an address that was typed without its scheme.
        (_, Some(label)) if target.split_once(':').is_some_and(|(_, rest)| rest.trim_start_matches('/') == label) => {
            label.to_owned()
        }
        (_, Some(label)) if label != target => format!("{label} ({target})"),
        _ => target.to_owned(),
    }
}

fn with_emoji(text: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once(':') {
        out.push_str(before);
        // A colon inside a word, as in the time 10:100:5, starts no emoji.
        let is_in_word = out.ends_with(|last: char| last.is_ascii_alphanumeric());
        let (emoji, after) = leading_emoji(after).filter(|_| !is_in_word).unwrap_or((":", after));
        out.push_str(emoji);
        rest = after;
    }
    out + rest
}

/// The emoji whose name and closing colon start the text, and the text after them.
fn leading_emoji(text: &str) -> Option<(&'static str, &str)> {
    let end = text.find(':')?;
    let has_tone = text[end..].starts_with("::skin-tone-") && text.as_bytes().get(end + 13) == Some(&b':');
    let end = if has_tone { end + 13 } else { end };
    Some((emoji::by_name(&text[..end])?, &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_becomes_the_text_that_slack_shows() {
        let names = [("U1", "Ada"), ("C1", "general")].map(|(id, name)| (id.to_owned(), name.to_owned())).into();
        for (markup, expected) in [
            ("<@U1> <@U1|old> <@U2|bob> <@U3> in <#C1|> <#C2|x>", "@Ada @Ada @bob @U3 in #general #x"),
            ("<!here> <!channel|channel> <!subteam^S1|@ops>", "@here @channel @ops"),
            ("<https://a.example/?x=1&amp;y=2>", "https://a.example/?x=1&y=2"),
            ("<https://a.example|docs> <http://a.example|a.example>", "docs (https://a.example) a.example"),
            ("<mailto:a@b.example|a@b.example>", "a@b.example"),
            ("1 &lt; 2 &amp;lt; <> <b> é<", "1 < 2 &lt; <> <b> é<"),
            (":tada::+1::skin-tone-3: :thinking_face: :custom: 10:100:5", "🎉👍🏼 🤔 :custom: 10:100:5"),
            (
                ":flag-de: :flag-zz: :man-raising-hand::skin-tone-2: :ok_woman: :satellite:",
                "🇩🇪 :flag-zz: 🙋🏻\u{200d}♂\u{fe0f} 🙆 🛰\u{fe0f}",
            ),
            ("`:tada:` ```:tada:``` note: :robot_face:", "`:tada:` ```:tada:``` note: 🤖"),
        ] {
            assert_eq!(plain(markup, &names), expected);
        }
    }
}
