//! The `push` field, with which the application's backend chooses a message's notifications.

use cell_types::PushChoice;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::{ErrorCode, Failure, check_json};

/// Together they leave room for the rest of a payload, of which providers take 4 KB.
const TITLE_CHARS_MAX: usize = 128;
const TEXT_LEN_MAX: usize = 1_024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Custom<'a> {
    title: Option<String>,
    body: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// The error quotes nothing of the input.
pub fn check_push(json: Option<&RawValue>) -> Result<PushChoice, Failure> {
    let json = match json.map(RawValue::get) {
        None | Some("true") => return Ok(PushChoice::Usual),
        Some("false") => return Ok(PushChoice::Suppressed),
        Some(json) => json,
    };
    let Some(Custom { title, body, data }) = serde_json::from_str(json).ok().filter(|_| json.starts_with('{')) else {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            "`push` must be `false`, or an object with `title`, `body` and `data`",
        ));
    };
    if title.as_ref().is_some_and(|title| title.chars().count() > TITLE_CHARS_MAX)
        || body.as_ref().is_some_and(|body| body.len() > TEXT_LEN_MAX)
    {
        let limits = format!(
            "`push` takes a `title` of {TITLE_CHARS_MAX} characters and a `body` of {TEXT_LEN_MAX} bytes at most"
        );
        return Err(Failure::new(ErrorCode::TooLarge, limits));
    }
    let data = data.map(|data| check_json(data, TEXT_LEN_MAX)).transpose();
    let data = data.map_err(|invalid| Failure::new(invalid.code, format!("`push.data` {}", invalid.why)))?;
    Ok(PushChoice::Custom { title, body, data })
}
