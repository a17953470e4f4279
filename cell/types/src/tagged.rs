//! Tagged optional fields for postcard, which by itself encodes fields by position.
//!
//! A struct is encoded as its required fields, then a tag byte and a value for each optional field that differs from its default,
//! and then a zero. A new field therefore changes no existing bytes. Write it only from the feature level that introduced it,
//! because a reader refuses a tag that it does not know.

use serde::de::{Error, SeqAccess};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Implemented by [`tagged!`](crate::tagged!). Use it on a field with `#[serde(with = "cell_types::tagged")]`.
pub trait Tagged: Sized {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error>;
}

pub fn serialize<T: Tagged, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    value.write(serializer)
}

pub fn deserialize<'de, T: Tagged, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::read(deserializer)
}

/// Serializes a value in its tagged form.
#[derive(Serialize)]
#[serde(transparent)]
struct Written<'a, T: Tagged>(#[serde(serialize_with = "write_ref")] &'a T);

fn write_ref<T: Tagged, S: Serializer>(value: &&T, serializer: S) -> Result<S::Ok, S::Error> {
    value.write(serializer)
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Read<T: Tagged>(#[serde(deserialize_with = "deserialize")] T);

impl<T: Tagged> Tagged for Vec<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter().map(Written))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Vec::<Read<T>>::deserialize(deserializer)?.into_iter().map(|Read(item)| item).collect())
    }
}

impl<T: Tagged> Tagged for Box<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        T::write(self, serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::read(deserializer).map(Self::new)
    }
}

#[doc(hidden)]
pub fn nested<T: Tagged>(value: &T) -> impl Serialize {
    Written(value)
}

#[doc(hidden)]
pub fn next_nested<'de, T: Tagged, A: SeqAccess<'de>>(fields: &mut A) -> Result<T, A::Error> {
    next(fields).map(|Read(value)| value)
}

#[doc(hidden)]
pub fn next<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(fields: &mut A) -> Result<T, A::Error> {
    fields.next_element()?.ok_or_else(|| A::Error::custom("a tagged struct is truncated"))
}

/// Reads one optional field. `None` after the last.
#[doc(hidden)]
pub fn read_field<'de, T, A: SeqAccess<'de>>(
    value: &mut T,
    fields: &mut A,
    read: impl FnOnce(&mut T, u8, &mut A) -> Result<(), A::Error>,
) -> Result<Option<()>, A::Error> {
    let tag = next(fields)?;
    (tag != 0).then(|| read(value, tag, fields)).transpose()
}

#[doc(hidden)]
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Implements [`Tagged`] for a struct. Every field must be listed, and a tag never changes its meaning.
///
/// `nested` lists required fields that are tagged themselves.
#[macro_export]
macro_rules! tagged {
    ($type:ident { $($required:ident),* $(; nested $($nested:ident),+)? ; $($tag:literal $optional:ident),* $(,)? }) => {
        impl $crate::tagged::Tagged for $type {
            fn write<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                // postcard does not write the length of a tuple.
                let mut fields = serializer.serialize_tuple(usize::MAX)?;
                $(serde::ser::SerializeTuple::serialize_element(&mut fields, &self.$required)?;)*
                $($(serde::ser::SerializeTuple::serialize_element(&mut fields, &$crate::tagged::nested(&self.$nested))?;)+)?
                $(if !$crate::tagged::is_default(&self.$optional) {
                    serde::ser::SerializeTuple::serialize_element(&mut fields, &(u8::to_le($tag), &self.$optional))?;
                })*
                serde::ser::SerializeTuple::serialize_element(&mut fields, &0_u8)?;
                serde::ser::SerializeTuple::end(fields)
            }

            fn read<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Fields;
                impl<'de> serde::de::Visitor<'de> for Fields {
                    type Value = $type;

                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        f.write_str(stringify!($type))
                    }

                    fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut fields: A) -> Result<$type, A::Error> {
                        let mut value = $type {
                            $($required: $crate::tagged::next(&mut fields)?,)*
                            $($($nested: $crate::tagged::next_nested(&mut fields)?,)+)?
                            $($optional: Default::default(),)*
                        };
                        while let Some(()) = $crate::tagged::read_field(&mut value, &mut fields, |_value, tag, _fields| {
                            match tag {
                                $($tag => $crate::tagged::next(_fields).map(|field| _value.$optional = field),)*
                                tag => Err(serde::de::Error::custom(format_args!("unknown field {tag}"))),
                            }
                        })? {}
                        Ok(value)
                    }
                }
                deserializer.deserialize_tuple(usize::MAX, Fields)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Old {
        id: u8,
        flag: bool,
    }
    tagged!(Old { id; 1 flag });

    #[derive(Debug, PartialEq)]
    struct New {
        id: u8,
        flag: bool,
        text: Option<String>,
    }
    tagged!(New { id; 1 flag, 2 text });

    fn bytes(value: &impl Tagged) -> Vec<u8> {
        postcard::to_vec(&Written(value)).unwrap()
    }

    fn parse<T: Tagged>(bytes: &[u8]) -> Option<T> {
        postcard::from_bytes(bytes).ok().map(|Read(value)| value)
    }

    #[test]
    fn a_new_field_that_is_absent_changes_no_bytes() {
        let (old, new) = (Old { id: 7, flag: true }, New { id: 7, flag: true, text: None });

        assert_eq!(bytes(&old), [7, 1, 1, 0]);
        assert_eq!(parse(&bytes(&new)), Some(old));
        assert_eq!(parse(&[7, 1, 1, 0]), Some(new));
    }

    #[test]
    fn an_unknown_tag_and_a_missing_end_are_refused() {
        let new = vec![New { id: 7, flag: false, text: Some("a".into()) }];

        assert_eq!(bytes(&new), [1, 7, 2, 1, 1, b'a', 0]);
        assert_eq!(parse::<Vec<Old>>(&bytes(&new)), None);
        assert_eq!(parse::<Old>(&[7, 1, 1]), None);
        assert_eq!(parse(&bytes(&new)), Some(new));
    }
}
