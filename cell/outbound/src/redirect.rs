//! Where a redirect leads, and whether it may be followed.

use http::header::LOCATION;
use http::uri::Scheme;
use http::{Response, Uri};

use crate::error::Error;

/// Whether a redirect from one URL to the other would drop TLS.
pub fn is_downgrade(from: &Uri, to: &Uri) -> bool {
    from.scheme() == Some(&Scheme::HTTPS) && to.scheme() != Some(&Scheme::HTTPS)
}

/// The next URL, or `None` if the response to a `GET` of `from` is not a redirect.
pub(crate) fn target<B>(from: &Uri, response: &Response<B>) -> Result<Option<Uri>, Error> {
    let status = response.status();
    if !matches!(status.as_u16(), 301 | 302 | 303 | 307 | 308) {
        return Ok(None);
    }
    let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
    match location.and_then(|location| resolve(from, location)) {
        None => Err(Error::Other(format!("the server returned {status} without an http or https URL in Location"))),
        Some(to) if is_downgrade(from, &to) => Err(Error::Other("refused a redirect from https to http".into())),
        Some(to) => Ok(Some(to)),
    }
}

/// Resolves a reference as in RFC 3986, section 5.2.
fn resolve(base: &Uri, reference: &str) -> Option<Uri> {
    let reference = reference.split('#').next()?;
    let (path, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    let (scheme, authority) = (base.scheme()?, base.authority()?);
    let url = if path.split('/').next()?.contains(':') {
        reference.to_owned()
    } else if path.starts_with("//") {
        format!("{scheme}:{reference}")
    } else {
        format!("{scheme}://{authority}{}{query}", merge(base.path(), path))
    };
    url.parse().ok().filter(|url: &Uri| matches!(url.scheme_str(), Some("http" | "https")))
}

fn merge(base: &str, path: &str) -> String {
    if path.is_empty() || path.starts_with('/') {
        return if path.is_empty() { base } else { path }.to_owned();
    }
    let mut segments: Vec<_> = base.split('/').skip(1).collect();
    segments.pop();
    for segment in path.split('/') {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    format!("/{}", segments.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(from: &str, location: &str) -> Result<String, Error> {
        let response = Response::builder().status(302).header(LOCATION, location).body(()).unwrap();
        target(&from.parse().unwrap(), &response).map(|to| to.unwrap().to_string())
    }

    #[test]
    fn a_location_may_be_absolute_or_relative() {
        for (location, expected) in [
            ("https://b.test/keys#top", "https://b.test/keys"),
            ("//b.test/keys", "https://b.test/keys"),
            ("/keys?from=https://a.test", "https://a.test:8443/keys?from=https://a.test"),
            ("keys/", "https://a.test:8443/realm/v1/keys/"),
            ("./../v2/keys", "https://a.test:8443/realm/v2/keys"),
            ("?page=2", "https://a.test:8443/realm/v1/certs?page=2"),
        ] {
            assert_eq!(follow("https://a.test:8443/realm/v1/certs?old", location).unwrap(), expected);
        }
    }

    #[test]
    fn a_redirect_never_drops_tls_or_leaves_http() {
        assert_eq!(follow("http://a.test/", "https://a.test/").unwrap(), "https://a.test/");
        assert!(follow("https://a.test/", "http://a.test/").unwrap_err().to_string().contains("from https to http"));
        for location in ["ftp://a.test/keys", "mailto:me", "https://"] {
            assert!(follow("http://a.test/", location).unwrap_err().to_string().contains("Location"), "{location}");
        }
    }
}
