//! Rows as bytes: format version, a block header where bodies are inside, the payload, and a checksum bound to the key.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::key::hex;
use crate::Error;

/// The format of every row kind in release 0.1.0.
pub const FIRST_FORMAT: u8 = 1;

/// Codec (u8), dictionary id (u16), key id (u16): all zero. Compression happens below [`super::Disk`], and leaves no trace here.
const BLOCK_HEADER: [u8; 5] = [0; 5];

/// After the format and the block header.
pub const BLOCK_PAYLOAD_AT: usize = 1 + BLOCK_HEADER.len();

/// redb verifies its own checksums only when it repairs a file. This one detects a flipped bit when the row is read.
pub(crate) const CHECKSUM_LEN: usize = 4;

/// The approximate decoded size of one user's entry in a list.
const LISTED_LEN: usize = 150;

/// A value of the state file.
pub trait Row: Sized + Send + Sync + 'static {
    /// For messages about corrupt rows.
    const NAME: &'static str;
    /// Whether bodies are inside, so that the row has a block header.
    const IS_BLOCK: bool = false;
    /// Whether [`Self::items`] counts anything.
    const HAS_ITEMS: bool = false;

    /// The newest format of this kind. [`Self::read`] accepts all earlier ones too.
    const FORMAT_MAX: u8 = FIRST_FORMAT;

    /// The oldest format that can hold this value. A newer one is thus written only after a command of a higher feature
    /// level has used the new field.
    fn format(&self) -> u8 {
        FIRST_FORMAT
    }

    /// Writes the payload in [`Self::format`].
    fn write(&self, out: &mut Vec<u8>);

    /// `None` if the payload is not one that [`Self::write`] makes in this format.
    fn read(format: u8, payload: &[u8]) -> Option<Self>;

    /// The number of users that the row lists, if it is read once for each of them.
    fn items(&self) -> usize {
        0
    }

    /// The approximate bytes of its bodies, which a short command can cause to be rewritten.
    fn content_len(&self) -> usize {
        0
    }

    /// The number of reactions on its messages.
    fn reactions(&self) -> usize {
        0
    }

    /// The approximate memory that decoding allocates for its variable-size fields.
    fn decoded_len(&self) -> usize {
        self.content_len() + (self.items() + self.reactions()) * LISTED_LEN
    }
}

/// Replaces what is in `out` by the row's bytes.
pub fn encode<R: Row>(key: &[u8], row: &R, out: &mut Vec<u8>) {
    Layout::of::<R>().begin(row.format(), out);
    row.write(out);
    append_checksum(key, out);
}

pub fn append_checksum(key: &[u8], out: &mut Vec<u8>) {
    let sum = checksum(key, out);
    out.extend_from_slice(&sum);
}

pub fn decode<R: Row>(key: &[u8], bytes: &[u8]) -> Result<R, Error> {
    let payload = check::<R>(key, bytes)?;
    R::read(bytes[0], payload).ok_or_else(|| Layout::of::<R>().unknown(key))
}

/// Verifies a row's checksum and that this program knows its format. Returns the payload.
pub fn check<'a, R: Row>(key: &[u8], bytes: &'a [u8]) -> Result<&'a [u8], Error> {
    Layout::of::<R>().check(key, bytes)
}

/// The constants of a [`Row`] that decide what surrounds its payload.
pub(crate) struct Layout {
    pub(crate) name: &'static str,
    pub(crate) is_block: bool,
    format_max: u8,
}

impl Layout {
    pub(crate) const fn of<R: Row>() -> Self {
        Self { name: R::NAME, is_block: R::IS_BLOCK, format_max: R::FORMAT_MAX }
    }

    /// Replaces what is in `out` by the bytes before the payload.
    pub(crate) fn begin(&self, format: u8, out: &mut Vec<u8>) {
        out.clear();
        out.push(format);
        if self.is_block {
            out.extend_from_slice(&BLOCK_HEADER);
        }
    }

    /// See [`check`].
    pub(crate) fn check<'a>(&self, key: &[u8], bytes: &'a [u8]) -> Result<&'a [u8], Error> {
        let corrupt = |why| Error::Corrupt(format!("{} row {}: {why}", self.name, hex(key)));
        let (format, _) = bytes.split_first().ok_or_else(|| corrupt("empty"))?;
        let body = verified(key, bytes).ok_or_else(|| corrupt("checksum mismatch"))?;
        if *format > self.format_max {
            return Err(Error::NewerFormat { found: u32::from(*format), known: u32::from(self.format_max) });
        }
        if self.is_block {
            let header = body.get(1..=BLOCK_HEADER.len()).ok_or_else(|| corrupt("too short"))?;
            if header != BLOCK_HEADER {
                return Err(Error::NewerFormat { found: u32::from(header[0]), known: 0 });
            }
            Ok(&body[1 + BLOCK_HEADER.len()..])
        } else {
            body.get(1..).ok_or_else(|| corrupt("too short"))
        }
    }

    /// The error for an intact row whose payload this program cannot read.
    #[cold]
    pub(crate) fn unknown(&self, key: &[u8]) -> Error {
        Error::Unknown(format!("a {} row ({})", self.name, hex(key)))
    }
}

/// Verifies the checksum of a row of any kind.
pub fn check_sum(key: &[u8], bytes: &[u8]) -> Result<(), Error> {
    verified(key, bytes).map(drop).ok_or_else(|| Error::Corrupt(format!("row {}: checksum mismatch", hex(key))))
}

/// Returns the bytes before the checksum, if it is correct.
fn verified<'a>(key: &[u8], bytes: &'a [u8]) -> Option<&'a [u8]> {
    let (body, sum) = bytes.split_last_chunk::<CHECKSUM_LEN>()?;
    (checksum(key, body) == *sum).then_some(body)
}

/// Includes the key, which detects a row that is stored under the wrong key.
fn checksum(key: &[u8], body: &[u8]) -> [u8; CHECKSUM_LEN] {
    let sum = xxh3_64_with_seed(body, xxh3_64(key)).to_le_bytes();
    [sum[0], sum[1], sum[2], sum[3]]
}

/// Appends a value's postcard form.
pub fn write_postcard<T: Serialize>(value: &T, out: &mut Vec<u8>) {
    *out = postcard::serialize_with_flavor(value, std::mem::take(out)).expect("writing to memory cannot fail");
}

/// Reads a value that takes up all the bytes.
pub fn read_postcard<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Some(value),
        _ => None,
    }
}

pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Implements [`Row`] by postcard for types that derive serde's traits; `items` names the field that [`Row::items`] counts.
///
/// `added` lists the fields that later formats append, oldest first. They are marked `#[serde(skip)]`, and have their default
/// value in rows of earlier formats.
#[macro_export]
macro_rules! postcard_row {
    ($type:ty, $name:literal $(, items: $list:tt)? $(, added: [$($field:ident in $format:literal),+])?) => {
        impl $crate::codec::Row for $type {
            const NAME: &'static str = $name;

            $(
                const FORMAT_MAX: u8 = *[$($format),+].last().expect("a field was added");

                fn format(&self) -> u8 {
                    let used = [$((!$crate::codec::is_default(&self.$field)).then_some($format)),+];
                    used.into_iter().flatten().max().unwrap_or($crate::codec::FIRST_FORMAT)
                }
            )?

            fn write(&self, out: &mut Vec<u8>) {
                $crate::codec::write_postcard(self, out);
                $($(
                    if self.format() >= $format {
                        $crate::codec::write_postcard(&self.$field, out);
                    }
                )+)?
            }

            #[allow(unused_mut, unused_variables, reason = "only kinds with added fields need them")]
            fn read(format: u8, payload: &[u8]) -> Option<Self> {
                let (mut row, mut rest) = postcard::take_from_bytes::<Self>(payload).ok()?;
                $($(
                    if format >= $format {
                        (row.$field, rest) = postcard::take_from_bytes(rest).ok()?;
                    }
                )+)?
                rest.is_empty().then_some(row)
            }

            $(
                const HAS_ITEMS: bool = true;

                fn items(&self) -> usize {
                    self.$list.len()
                }
            )?
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Serialize, serde::Deserialize)]
    struct Number(u64);
    postcard_row!(Number, "number");

    fn encoded(key: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode(key, &Number(300), &mut bytes);
        bytes
    }

    #[test]
    fn a_row_reads_back_under_its_own_key_only() {
        assert_eq!(decode::<Number>(b"a", &encoded(b"a")).unwrap(), Number(300));
        assert!(matches!(decode::<Number>(b"b", &encoded(b"a")), Err(Error::Corrupt(_))));
    }

    /// `Number` two releases later.
    #[derive(Debug, Default, PartialEq, Serialize, serde::Deserialize)]
    struct Grown {
        number: u64,
        #[serde(skip)]
        name: String,
        #[serde(skip)]
        flag: bool,
    }
    postcard_row!(Grown, "number", added: [name in 2, flag in 3]);

    #[test]
    fn a_row_with_added_fields_uses_the_oldest_format_that_holds_it_and_reads_all() {
        let plain = Grown { number: 300, ..Grown::default() };
        let named = Grown { name: "a".into(), ..Grown::default() };
        for (row, format) in [(plain, 1), (named, 2), (Grown { flag: true, ..Grown::default() }, 3)] {
            let mut bytes = Vec::new();
            encode(b"a", &row, &mut bytes);
            assert_eq!((bytes[0], bytes == encoded(b"a")), (format, format == 1));
            assert_eq!(decode::<Grown>(b"a", &bytes).unwrap(), row);
        }
    }

    #[test]
    fn an_intact_row_that_cannot_be_decoded_is_too_new_and_not_damaged() {
        #[derive(Debug, Serialize, serde::Deserialize)]
        enum Kind {
            Only,
        }
        postcard_row!(Kind, "kind");
        assert!(matches!(decode::<Kind>(b"a", &encoded(b"a")), Err(Error::Unknown(_))));
    }

    #[test]
    fn every_flipped_bit_and_every_truncation_is_detected() {
        let bytes = encoded(b"a");
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(decode::<Number>(b"a", &flipped), Err(Error::Corrupt(_))), "bit {bit}");
        }
        for len in 0..bytes.len() {
            assert!(matches!(decode::<Number>(b"a", &bytes[..len]), Err(Error::Corrupt(_))), "length {len}");
        }
    }

    #[test]
    fn a_row_of_a_newer_format_is_refused_and_not_guessed_at() {
        let mut bytes = encoded(b"a");
        bytes.truncate(bytes.len() - CHECKSUM_LEN);
        bytes[0] = FIRST_FORMAT + 1;
        let sum = checksum(b"a", &bytes);
        bytes.extend_from_slice(&sum);
        assert!(matches!(decode::<Number>(b"a", &bytes), Err(Error::NewerFormat { found: 2, known: 1 })));
    }
}
