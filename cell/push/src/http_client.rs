//! Requests to providers. Redirects are not followed, because a user's subscription could lead anywhere through one.

use std::time::Duration;

use bytes::Bytes;
use cell_outbound::{Client, Limits};

use http::{HeaderMap, Request};

use crate::outcome::{Outcome, ProviderResponse};

/// Providers normally respond within a second. This leaves time for two connections and a new access token in the worst
/// case.
pub(crate) const PUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// Responses with access tokens or errors have 1 or 2 KB.
const RESPONSE_LEN_MAX: usize = 16 << 10;

/// The maximum length of a response excerpt in the log.
const EXCERPT_CHARS_MAX: usize = 200;

/// A longer `Retry-After` is clamped to one day.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(24 * 3600);

/// Holds the pooled connections to all providers.
pub(crate) struct HttpClient(pub(crate) Client);

impl HttpClient {
    /// Sends a request. `now` is in Unix seconds. If there is no response, the error is the outcome of the push.
    pub(crate) async fn send(&self, request: Request<Bytes>, now: u64) -> Result<ProviderResponse, Outcome> {
        let limits = Limits { timeout: PUSH_TIMEOUT, response_len_max: RESPONSE_LEN_MAX };
        let response = self.0.send_truncating(request, limits).await;
        let (head, body) = response.map_err(|error| Outcome::later(error.to_string()))?.into_parts();
        Ok(ProviderResponse { status: head.status, retry_after: retry_after(&head.headers, now), body: body.into() })
    }
}

impl ProviderResponse {
    /// The status and the start of the body.
    pub(crate) fn summary(&self) -> String {
        format!("{}: {}", self.status, self.excerpt())
    }

    /// The start of the body, as one short line for the log.
    fn excerpt(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        let text = text.chars().map(|character| if character.is_control() { ' ' } else { character });
        text.take(EXCERPT_CHARS_MAX).collect::<String>().trim().to_owned()
    }
}

fn retry_after(headers: &HeaderMap, now: u64) -> Option<Duration> {
    Some(cell_outbound::retry_after(headers, Duration::from_secs(now))?.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_read_as_seconds_or_as_a_date() {
        // Sun, 06 Nov 1994 08:49:37 GMT
        const NOW: u64 = 784_111_777;
        let after = |text: &str| {
            let headers = HeaderMap::from_iter([(http::header::RETRY_AFTER, text.parse().unwrap())]);
            retry_after(&headers, NOW).map(|after| after.as_secs())
        };
        assert_eq!(after("120"), Some(120));
        assert_eq!(after("Sun, 06 Nov 1994 08:50:37 GMT"), Some(60));
        assert_eq!(after("Sun, 06 Nov 1994 08:00:00 GMT"), Some(0));
        assert_eq!(after("99999999"), Some(24 * 3600));
        assert_eq!(after("soon"), None);
        assert_eq!(retry_after(&HeaderMap::new(), NOW), None);
    }

    #[test]
    fn an_excerpt_is_one_short_line() {
        let response = ProviderResponse {
            status: http::StatusCode::OK,
            retry_after: None,
            body: "no\r\nway\n".repeat(100).into(),
        };
        assert!(response.excerpt().starts_with("no  way no"));
        assert!(response.excerpt().len() <= EXCERPT_CHARS_MAX);
    }
}
