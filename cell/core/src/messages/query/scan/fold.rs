//! The one form in which queries, scans and postings compare text.

use icu_casemap::CaseMapperBorrowed;
use icu_normalizer::properties::CanonicalCombiningClassMapBorrowed;
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use icu_properties::CodePointSetData;
use icu_properties::props::DefaultIgnorableCodePoint;

use crate::messages::content;

/// Raise it with every change to [`searchable`]. A search ignores postings of another version.
pub(crate) const FOLDING_VERSION: u8 = 1;

/// The folded text of a body and the names of its files, one on each line.
pub(crate) fn searchable(body: &[u8]) -> String {
    let parts: Vec<_> =
        content::text(body).into_iter().chain(content::file_names(body)).map(|part| fold(&part)).collect();
    parts.join("\n")
}

/// Removes the differences of case, width, accents, kana, quotation marks, invisible characters and white space.
pub(crate) fn fold(text: &str) -> String {
    let folded = if text.is_ascii() { text.to_ascii_lowercase() } else { fold_unicode(text) };
    let mut words = folded.split_whitespace();
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |text, word| text + " " + word)
}

fn fold_unicode(text: &str) -> String {
    let (classes, ignorable) =
        (CanonicalCombiningClassMapBorrowed::new(), CodePointSetData::new::<DefaultIgnorableCodePoint>());
    // Accents, and the optional vowels of Hebrew and Arabic. The marks of other scripts make different letters.
    let is_kept = |c: &char| !matches!(classes.get_u8(*c), 10..=36 | 200..) && !ignorable.contains(*c);
    // Decomposition would turn the acute accent into a space.
    let chars = text.chars().map(|c| if c == '´' { '\'' } else { c });
    let bare: String = DecomposingNormalizerBorrowed::new_nfkd().normalize_iter(chars).filter(is_kept).collect();
    let folded = CaseMapperBorrowed::new().fold_string(&bare);
    ComposingNormalizerBorrowed::new_nfc().normalize_iter(folded.chars().map(plain)).collect()
}

/// The variants that Unicode does not decompose.
fn plain(c: char) -> char {
    match c {
        '‘' | '’' | '‚' | 'ʼ' | '′' => '\'',
        '“' | '”' | '„' => '"',
        'ı' => 'i',
        'ø' => 'o',
        'ł' => 'l',
        'đ' => 'd',
        'ħ' => 'h',
        'ァ'..='ヶ' | 'ヽ' | 'ヾ' => char::from_u32(u32::from(c) - 0x60).expect("each has a hiragana"),
        _ => c,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_is_found_however_a_keyboard_spells_it() {
        let found = [
            ("MAÇÃ", "maca"),
            ("İstanbul", "istanbul"),
            ("izmir", "İzmir"),
            ("ısparta", "ISPARTA"),
            ("Hauptstraße", "HAUPTSTRASSE"),
            ("ΠΡΟΣΟΧΗ", "ΠΡΟΣ"),
            ("don’t", "don't"),
            ("don't", "don´t"),
            ("Łódź", "lodz"),
            ("ガイド", "がいど"),
            ("ｶﾞｲﾄﾞ", "ガイド"),
            ("in\u{200b}vis\u{ad}ible", "invisible"),
            ("I \u{2764}\u{fe0f} it", "i \u{2764} it"),
            ("two\n  words", "two\u{a0}words"),
            ("שָׁלוֹם", "שלום"),
        ];
        for (text, query) in found {
            assert!(fold(text).contains(&fold(query)), "{query} in {text}");
        }
    }

    #[test]
    fn marks_that_make_another_letter_still_count() {
        for (text, query) in [("がき", "かき"), ("한글", "하"), ("किताब", "कताब")] {
            assert!(!fold(text).contains(&fold(query)), "{query} in {text}");
        }
    }
}
