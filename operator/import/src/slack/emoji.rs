//! Turns Slack's emoji names, such as `+1` or `wave::skin-tone-3`, into characters.

use std::collections::HashMap;
use std::sync::LazyLock;

use emojis::{Emoji, SkinTone};

/// Where Slack's name is not the common shortcode, it is mostly the Unicode name.
static BY_UNICODE_NAME: LazyLock<HashMap<String, &'static Emoji>> =
    LazyLock::new(|| emojis::iter().map(|emoji| (emoji.name().replace([' ', '-'], "_"), emoji)).collect());

static BY_OWN_NAME: LazyLock<HashMap<&str, &'static Emoji>> = LazyLock::new(|| {
    let pairs = include_str!("emoji_names.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '));
    pairs.map(|(name, emoji)| (name, emojis::get(emoji).expect("the list has only emoji"))).collect()
});

/// `flag-de` stands for the regional indicators D and E.
fn flag(name: &str) -> Option<&'static Emoji> {
    let letters = name.strip_prefix("flag-")?.chars();
    emojis::get(
        &letters
            .map(|letter| char::from_u32(0x1f1e6 + letter.to_digit(36)?.checked_sub(10)?))
            .collect::<Option<String>>()?,
    )
}

/// `None` for a workspace's custom emoji.
pub(super) fn by_name(name: &str) -> Option<&'static str> {
    let (name, tone) = name.split_once("::skin-tone-").unwrap_or((name, ""));
    let emoji = (BY_OWN_NAME.get(name).copied())
        .or_else(|| flag(name))
        .or_else(|| emojis::get_by_shortcode(name))
        .or_else(|| BY_UNICODE_NAME.get(&name.replace('-', "_")).copied())
        .or_else(|| emojis::get_by_shortcode(name.strip_suffix("_face")?))?;
    let tone = match tone {
        "2" => SkinTone::Light,
        "3" => SkinTone::MediumLight,
        "4" => SkinTone::Medium,
        "5" => SkinTone::MediumDark,
        "6" => SkinTone::Dark,
        _ => return Some(emoji.as_str()),
    };
    Some(emoji.with_skin_tone(tone).unwrap_or(emoji).as_str())
}
