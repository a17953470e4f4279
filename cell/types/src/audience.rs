//! Who may see a user's presence.

use std::fmt;
use std::str::FromStr;

use serde::de::{IntoDeserializer, value};
use serde::{Deserialize, Serialize};

use crate::Error;

/// The users who may see when a user is online or was last seen. Blocked users never can.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Audience {
    #[default]
    Everybody,
    /// The users to whom the user has written in a direct conversation.
    Contacts,
    Nobody,
}

/// Uses the protocol's names.
impl fmt::Display for Audience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl FromStr for Audience {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let named: Result<_, value::Error> = Self::deserialize(text.into_deserializer());
        named.map_err(|_| Error::Malformed { what: "audience", why: "expected everybody, contacts or nobody" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_are_written() {
        assert_eq!(Audience::Contacts.to_string(), "contacts");
        for audience in [Audience::Everybody, Audience::Contacts, Audience::Nobody] {
            assert_eq!(audience.to_string().parse(), Ok(audience));
        }
        assert!("friends".parse::<Audience>().is_err());
    }
}
