//! Points in time, in RFC 3339.

/// In UTC, with milliseconds. A time after the year 9999 is shown as the last representable one.
pub fn rfc3339(millis: u64) -> String {
    let time = i64::try_from(millis).ok().and_then(|millis| jiff::Timestamp::from_millisecond(millis).ok());
    format!("{:.3}", time.unwrap_or(jiff::Timestamp::MAX))
}

/// Returns Unix milliseconds.
///
/// # Errors
/// For any other text, also for a time without an offset, with a message that shows the accepted form.
pub fn parse(text: &str) -> Result<u64, String> {
    let millis = text.parse::<jiff::Timestamp>().ok().and_then(|time| u64::try_from(time.as_millisecond()).ok());
    millis.ok_or_else(|| "expected an RFC 3339 time after 1970, such as 2027-01-04T12:00:00Z".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_an_offset_and_is_shown_in_utc() {
        assert_eq!(parse("2027-01-04T13:00:00.5+01:00").map(rfc3339).unwrap(), "2027-01-04T12:00:00.500Z");
        for wrong in ["", "noon", "2027-01-04", "2027-01-04T12:00:00", "1969-01-01T00:00:00Z"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
