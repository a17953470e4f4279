//! Enums whose variants have explicit numbers in postcard, which by itself numbers them by position.
//!
//! The bytes are those of a derived enum: the number, and then the fields. A variant can therefore be removed without changing the
//! others, and a separate module can go on reading it.

use std::marker::PhantomData;

use serde::Deserializer;
use serde::de::{Error, SeqAccess, Visitor};

use crate::tagged::next;

/// Implemented by [`numbered!`](crate::numbered!).
pub trait Numbered: Sized {
    /// Reads the fields of the variant with this number. `None` if there is none, and then nothing was read.
    fn read<'de, A: SeqAccess<'de>>(number: u32, fields: &mut A) -> Result<Option<Self>, A::Error>;
}

#[doc(hidden)]
pub fn deserialize<'de, T: Numbered, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    struct Variant<T>(PhantomData<T>);

    impl<'de, T: Numbered> Visitor<'de> for Variant<T> {
        type Value = T;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a numbered variant")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<T, A::Error> {
            let number = next(&mut fields)?;
            T::read(number, &mut fields)?.ok_or_else(|| A::Error::custom(format_args!("unknown variant {number}")))
        }
    }
    deserializer.deserialize_tuple(usize::MAX, Variant(PhantomData))
}

/// Expands to its first argument. It lets a binding repeat with a type.
#[doc(hidden)]
#[macro_export]
macro_rules! binding {
    ($name:ident, $type:ty) => {
        $name
    };
}

/// Declares an enum with a number for each variant, and implements [`Numbered`] and serde's traits. A number never changes its
/// meaning. A function after `else` reads the removed variants, with the signature of [`Numbered::read`].
#[macro_export]
macro_rules! numbered {
    (
        $(#[$meta:meta])*
        $visibility:vis enum $name:ident {$(
            $(#[$doc:meta])*
            $variant:ident $(($first:ty $(, $second:ty)?))? $({ $($field:ident: $type:ty),+ $(,)? })? = $number:literal,
        )+}
        $(else $removed:path)?
    ) => {
        $(#[$meta])*
        $visibility enum $name {$(
            $(#[$doc])*
            $variant $(($first $(, $second)?))? $({ $($field: $type),+ })?,
        )+}

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {$(
                    Self::$variant
                        $(($crate::binding!(first, $first) $(, $crate::binding!(second, $second))?))?
                        $({ $($field),+ })?
                    => serde::Serialize::serialize(
                        &(
                            u32::to_le($number),
                            $($crate::binding!(first, $first), $($crate::binding!(second, $second),)?)?
                            $($($field,)+)?
                        ),
                        serializer,
                    ),
                )+}
            }
        }

        impl $crate::numbered::Numbered for $name {
            fn read<'de, A: serde::de::SeqAccess<'de>>(number: u32, fields: &mut A) -> Result<Option<Self>, A::Error> {
                use $crate::tagged::next;
                match number {
                    $($number => Ok(Some(Self::$variant
                        $((next::<$first, A>(fields)? $(, next::<$second, A>(fields)?)?))?
                        $({ $($field: next(fields)?),+ })?
                    )),)+
                    _ => Ok(None::<Self>)$(.and($removed(number, fields)))?,
                }
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                $crate::numbered::deserialize(deserializer)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use serde::Serialize;

    use super::*;

    #[derive(Serialize)]
    enum Derived {
        Removed(u8),
        Unit,
        Pair(u8, bool),
        Named { text: &'static str },
    }

    numbered! {
        #[derive(Debug, PartialEq)]
        enum Explicit {
            Named { text: String } = 3,
            Unit = 1,
            Pair(u8, bool) = 2,
        }
        else removed
    }

    fn removed<'de, A: SeqAccess<'de>>(number: u32, fields: &mut A) -> Result<Option<Explicit>, A::Error> {
        (number == 0).then(|| next(fields).map(|value| Explicit::Pair(value, false))).transpose()
    }

    #[test]
    fn the_bytes_are_those_of_a_derived_enum() {
        let derived = postcard::to_vec(&[Derived::Unit, Derived::Pair(7, true), Derived::Named { text: "a" }]).unwrap();
        let explicit = [Explicit::Unit, Explicit::Pair(7, true), Explicit::Named { text: "a".into() }];

        assert_eq!(postcard::to_vec(&explicit).unwrap(), derived);
        assert_eq!(postcard::from_bytes::<[Explicit; 3]>(&derived).unwrap(), explicit);
    }

    #[test]
    fn a_removed_variant_is_converted_and_an_unknown_one_is_refused() {
        let removed = postcard::to_vec(&Derived::Removed(7)).unwrap();

        assert_eq!(postcard::from_bytes::<Explicit>(&removed).unwrap(), Explicit::Pair(7, false));
        assert!(postcard::from_bytes::<Explicit>(&[4]).is_err());
    }
}
