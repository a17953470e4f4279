//! LEB128, as postcard writes it, without a serializer for each number.

pub(crate) fn push(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[inline]
pub fn take(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte & 0x80 == 0 {
            return Some(number);
        }
        shift += 7;
    }
}

/// `None` if it exceeds `max`.
#[inline]
pub fn take_len(bytes: &mut &[u8], max: usize) -> Option<usize> {
    usize::try_from(take(bytes)?).ok().filter(|len| *len <= max)
}
