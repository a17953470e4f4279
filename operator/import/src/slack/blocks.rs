//! Turns Block Kit blocks and legacy attachments into message markup.

use serde_json::Value;

/// The fields of a block that Slack shows, in their order on the screen.
const SHOWN: [&str; 8] = ["label", "title", "text", "description", "fields", "elements", "options", "accessory"];

/// What Slack showed of a message. A person's rich text only repeats `text`, while a bot's `text` may be a short form for notifications.
pub(super) fn shown(text: &str, blocks: &[Value], attachments: &[Value], is_bot: bool) -> String {
    let is_repeated = |block: &&Value| !is_bot && !text.trim().is_empty() && block["type"] == "rich_text";
    let blocks = lines(blocks.iter().filter(|block| !is_repeated(block)).map(block));
    let (of_text, of_blocks) = (letters(text), letters(&blocks));
    let own = if of_text.contains(&of_blocks) && !text.trim().is_empty() {
        text.to_owned()
    } else if of_blocks.contains(&of_text) && !of_text.is_empty() {
        blocks
    } else {
        lines([text.to_owned(), blocks])
    };
    // The link of a preview is in the text, and its words are not the sender's.
    let is_preview = |it: &&Value| {
        !own.is_empty() && !is_share(it) && (it["from_url"].is_string() || it["original_url"].is_string())
    };
    let attachments = lines(attachments.iter().filter(|it| !is_preview(it)).map(attachment));
    lines([own, attachments])
}

fn is_share(attachment: &Value) -> bool {
    attachment["is_share"] == true || attachment["is_msg_unfurl"] == true
}

fn attachment(it: &Value) -> String {
    let field = |name: &str| it[name].as_str().unwrap_or_default().to_owned();
    let fields = list(&it["fields"]).iter().map(|field| joined([&field["title"], &field["value"]].map(block), ": "));
    let content = [link(&field("title_link"), &field("title")), field("text"), lines(fields), block(&it["blocks"])];
    let mut content = lines(content.into_iter().chain([link(&field("image_url"), ""), block(&it["actions"])]));
    if is_share(it) && content.is_empty() {
        content = lines(list(&it["message_blocks"]).iter().map(|shared| block(&shared["message"]["blocks"])));
    }
    if content.is_empty() {
        content = field("fallback");
    }
    if is_share(it) {
        let author =
            ["author_name", "author_subname", "author_id"].map(field).into_iter().find(|name| !name.is_empty());
        return crate::export::forwarded(author.map(|name| escape(&name)).as_deref(), &content);
    }
    lines([field("pretext"), field("author_name"), content, field("footer")])
}

fn block(it: &Value) -> String {
    let field = |name: &str| it[name].as_str().unwrap_or_default();
    let children = |name: &str| list(&it[name]).iter().map(block);
    match (it, field("type")) {
        (Value::String(text), _) => text.clone(),
        (Value::Array(blocks), _) => lines(blocks.iter().map(block)),
        (_, "text" | "plain_text" | "raw_text") => escape(field("text")),
        (_, "user") => format!("<@{}>", field("user_id")),
        (_, "channel") => format!("<#{}>", field("channel_id")),
        (_, "usergroup") => format!("@{}", field("usergroup_id")),
        (_, "broadcast") => format!("<!{}>", field("range")),
        (_, "emoji") => format!(":{}:", field("name")),
        (_, "date") => escape(field("fallback")),
        (_, "color") => escape(field("value")),
        (_, "link") => link(field("url"), &escape(field("text"))),
        (_, "image") => link(field("image_url"), &escape(field("alt_text"))),
        (_, "rich_text_section" | "rich_text_preformatted" | "rich_text_quote") => children("elements").collect(),
        (_, "rich_text_list") => lines(children("elements").map(|item| format!("- {item}"))),
        (_, "table") => {
            lines(list(&it["rows"]).iter().map(|row| Vec::from_iter(list(row).iter().map(block)).join(" | ")))
        }
        (Value::Object(_), _) => {
            let content = lines(SHOWN.map(|name| block(&it[name])));
            link(it["url"].as_str().unwrap_or(field("title_url")), &content)
        }
        _ => String::new(),
    }
}

fn link(url: &str, label: &str) -> String {
    if url.is_empty() { label.to_owned() } else { format!("<{}|{label}>", escape(url).replace('|', "%7C")) }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn letters(text: &str) -> String {
    text.chars().filter(|character| character.is_alphanumeric()).collect()
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn lines(parts: impl IntoIterator<Item = String>) -> String {
    joined(parts, "\n")
}

fn joined(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts.into_iter().filter(|part| !part.trim().is_empty())).join(separator)
}
