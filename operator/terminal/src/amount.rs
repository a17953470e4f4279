//! Formats amounts for display.

use std::fmt::Display;

/// 100 percent, in thousandths.
pub const WHOLE: u32 = 1000;

/// The width of a bar: one character for each tenth. With a range beside it, the line fits into 80 columns.
const BAR_LEN: u32 = 10;

/// A progress bar, such as `[##........]`.
pub fn bar(permille: u32) -> String {
    let full = permille.min(WHOLE) * BAR_LEN / WHOLE;
    let repeat = |symbol: &str, count: u32| symbol.repeat(usize::try_from(count).expect("a bar is short"));
    format!("[{}{}]", repeat("#", full), repeat(".", BAR_LEN - full))
}

/// A percentage, such as `40 %`. It rounds down, so `100 %` means complete.
pub fn percent(permille: u32) -> String {
    format!("{} %", permille.min(WHOLE) / 10)
}

/// The ratio of `part` to `whole` in thousandths, or 0 if `whole` is 0.
pub fn share(part: u128, whole: u128) -> u32 {
    let share = (part * u128::from(WHOLE)).checked_div(whole).unwrap_or(0);
    u32::try_from(share).unwrap_or(WHOLE).min(WHOLE)
}

/// Formats thousandths with one decimal: 12,500 becomes `12.5`.
pub fn thousandths(count: u64) -> String {
    format!("{}.{}", count / 1000, count % 1000 / 100)
}

/// A size in decimal units, such as `1.5 MB`.
pub fn bytes(count: u64) -> String {
    const UNITS: [&str; 6] = ["B", "kB", "MB", "GB", "TB", "PB"];
    let (mut tenths, mut unit) = (u128::from(count) * 10, 0);
    while tenths >= 10_000 && unit + 1 < UNITS.len() {
        tenths /= 1000;
        unit += 1;
    }
    match unit {
        0 => format!("{count} B"),
        _ => format!("{}.{} {}", tenths / 10, tenths % 10, UNITS[unit]),
    }
}

/// A capacity summary, such as `42% used (messages in c1), 2 cells needed, data limit reached in 12 days`.
pub fn capacity(used: f64, bound: &str, cells_needed: i64, full_in_days: Option<f64>) -> String {
    let full = full_in_days.map(|days| match days.round() as u64 {
        0 => ", data limit reached within a day".to_owned(),
        days => format!(", data limit reached in {}", counted(days, "day")),
    });
    format!("{:.0}% used ({bound}), {} needed{}", used * 100.0, counted(cells_needed, "cell"), full.unwrap_or_default())
}

/// A count with its noun, such as `1 cell` or `2 cells`.
pub fn counted<N: Display + PartialEq + From<u8>>(count: N, what: &str) -> String {
    let plural = if count == N::from(1) { "" } else { "s" };
    format!("{count} {what}{plural}")
}

/// The line of a status about cold storage.
pub fn sealed(messages: u64, len: u64, store: &str) -> String {
    format!("sealed: {} in {store}, {}", counted(messages, "message"), bytes(len))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_full_only_at_100_percent() {
        assert_eq!(bar(0), "[..........]");
        assert_eq!(bar(400), "[####......]");
        assert_eq!((bar(999), percent(999)), ("[#########.]".into(), "99 %".into()));
        assert_eq!((bar(5000), percent(1000)), ("[##########]".into(), "100 %".into()));
    }

    #[test]
    fn amounts_are_short() {
        let sizes = [0, 999, 1_000, 1_540_000, 20_000_000_000, u64::MAX].map(bytes);
        assert_eq!(sizes, ["0 B", "999 B", "1.0 kB", "1.5 MB", "20.0 GB", "18446.7 PB"]);
        assert_eq!([0, 99, 12_500].map(thousandths), ["0.0", "0.0", "12.5"]);
        assert_eq!([1, 2].map(|count| counted(count, "cell")), ["1 cell", "2 cells"]);
    }

    #[test]
    fn a_share_of_zero_is_zero() {
        assert_eq!((share(1, 4), share(0, 0), share(9, 4)), (250, 0, 1000));
    }
}
