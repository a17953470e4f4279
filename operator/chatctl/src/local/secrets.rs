//! The cluster's secrets: random text that is generated at the first start, and that only the owner can read.

use std::path::Path;

use cell_admin::input::{self, SECRET_LEN_MAX};
use rand::TryRng;
use rand::rngs::SysRng;

use super::file;

/// 256 bits, written as hexadecimal digits. The text itself is the key.
const SECRET_LEN: usize = 32;

/// Reads the secret in this file, and generates it first if the file is missing.
pub(crate) fn ensure(path: &Path) -> Result<String, file::Error> {
    ensure_of_len(path, SECRET_LEN)
}

/// Like [`ensure`], with `len` random bytes.
pub(crate) fn ensure_of_len(path: &Path, len: usize) -> Result<String, file::Error> {
    if !path.exists() {
        file::write_once(path, random_of_len(len).as_bytes())?;
    }
    read(path)
}

/// A new secret.
pub(crate) fn random() -> String {
    random_of_len(SECRET_LEN)
}

fn random_of_len(len: usize) -> String {
    let mut bytes = vec![0; len];
    SysRng.try_fill_bytes(&mut bytes).expect("the operating system gives random bytes");
    data_encoding::HEXLOWER.encode(&bytes)
}

/// The secret in this file.
pub(crate) fn read(path: &Path) -> Result<String, file::Error> {
    let text =
        input::read_text(path, SECRET_LEN_MAX).map_err(|source| file::Error::new("read the secret", path, source))?;
    Ok(text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_made_once() {
        let temp = tempfile::tempdir().unwrap();
        let secret = ensure(&temp.path().join("one")).unwrap();
        assert_eq!(secret.len(), 2 * SECRET_LEN);
        assert_eq!(ensure(&temp.path().join("one")).unwrap(), secret);
        assert_ne!(ensure(&temp.path().join("other")).unwrap(), secret);
    }
}
