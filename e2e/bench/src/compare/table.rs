//! The result of a comparison: medians and ratios with their spread, as Markdown or JSON.

use std::fmt;

use anyhow::ensure;
use serde::Serialize;

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Table {
    /// What is measured, and what it is compared with.
    pub columns: [String; 2],
    pub rows: Vec<Row>,
    /// Every run, in order.
    pub runs: Vec<serde_json::Value>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Row {
    pub name: &'static str,
    pub label: String,
    pub value: Spread,
    pub baseline: Spread,
    /// The spread of the per-round ratios, which cancel slow changes in the speed of the machine.
    pub ratio: Spread,
    pub goal: Option<Goal>,
    /// The baseline is another workload of the first column's system.
    pub is_against_itself: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct Spread {
    pub median: f64,
    pub min: f64,
    pub max: f64,
}

/// The target for a ratio.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Row {
    /// The two lists have one figure for each round.
    pub(super) fn new(name: &'static str, label: String, values: &[f64], baselines: &[f64]) -> anyhow::Result<Self> {
        ensure!(!values.is_empty() && values.len() == baselines.len(), "the row `{name}` lacks a figure");
        let hint = "use a longer run, and a --dir that is on a disk and not in memory";
        ensure!(baselines.iter().all(|baseline| *baseline > 0.0), "the row `{name}` measured zero: {hint}");
        let ratios: Vec<f64> = values.iter().zip(baselines).map(|(value, baseline)| value / baseline).collect();
        let (value, baseline, ratio) = (Spread::of(values), Spread::of(baselines), Spread::of(&ratios));
        Ok(Self { name, label, value, baseline, ratio, goal: None, is_against_itself: false })
    }
}

impl Spread {
    fn of(values: &[f64]) -> Self {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let last = sorted.len() - 1;
        Self { median: sorted[last / 2].midpoint(sorted[last.div_ceil(2)]), min: sorted[0], max: sorted[last] }
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] = &self.columns;
        writeln!(
            f,
            "| Measurement | {first} | {second} | Ratio | Range of the ratio | Target |\n|---|---|---|---|---|---|"
        )?;
        for row in &self.rows {
            let (label, value, Spread { median, min, max }) = (&row.label, rounded(row.value.median), row.ratio);
            let baseline = if row.is_against_itself { "Not run".to_owned() } else { rounded(row.baseline.median) };
            let verdict = |is_met| if is_met { "met" } else { "**missed**" };
            let goal = match row.goal {
                Some(Goal::AtLeast(bound)) => format!("≥ {bound:.2}, {}", verdict(median >= bound)),
                Some(Goal::AtMost(bound)) => format!("≤ {bound:.2}, {}", verdict(median <= bound)),
                None => "None".to_owned(),
            };
            writeln!(f, "| {label} | {value} | {baseline} | {median:.2} | {min:.2} to {max:.2} | {goal} |")?;
        }
        Ok(())
    }
}

/// Three significant digits, or a whole number with thousands separators.
pub(super) fn rounded(value: f64) -> String {
    if value < 999.5 {
        let decimals = if value > 0.0 { (2.0 - value.log10().floor()) as usize } else { 0 };
        return format!("{value:.decimals$}");
    }
    let mut digits = format!("{value:.0}");
    for at in (1..digits.len()).rev().skip(2).step_by(3) {
        digits.insert(at, ',');
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ratio_is_the_median_of_the_rounds_and_a_missed_target_is_marked() {
        let row = Row::new("rate", "Rate".into(), &[3000.0, 1000.0, 8000.0], &[1000.0, 1000.0, 5000.0]).unwrap();
        let rows =
            vec![Row { goal: Some(Goal::AtLeast(2.0)), ..row.clone() }, Row { goal: Some(Goal::AtMost(2.0)), ..row }];
        let text = Table { columns: ["A".into(), "B".into()], rows, runs: Vec::new() }.to_string();
        let lines: Vec<_> = text.lines().skip(2).collect();
        assert_eq!(lines[0], "| Rate | 3,000 | 1,000 | 1.60 | 1.00 to 3.00 | ≥ 2.00, **missed** |");
        assert!(lines[1].ends_with("≤ 2.00, met |"));
    }

    #[test]
    fn the_median_of_an_even_number_lies_between_the_middle_two() {
        assert_eq!(Spread::of(&[4.0, 1.0, 2.0, 9.0]), Spread { median: 3.0, min: 1.0, max: 9.0 });
    }

    #[test]
    fn a_baseline_of_zero_has_no_ratio() {
        assert!(Row::new("disk", String::new(), &[1.0], &[0.0]).unwrap_err().to_string().contains("measured zero"));
    }

    #[test]
    fn figures_are_rounded_for_reading() {
        let all = [0.0, 0.043_21, 6.3, 130.4, 999.7, 35_412.3, 30_000_000.0].map(rounded);
        assert_eq!(all, ["0", "0.0432", "6.30", "130", "1,000", "35,412", "30,000,000"]);
    }
}
