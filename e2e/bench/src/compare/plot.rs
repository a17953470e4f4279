//! A table as an SVG bar chart. It has its own background and follows the reader's color scheme, so it suits any page.

use super::table::{Goal, Row, Spread, Table, rounded};

const WIDTH: usize = 760;
const MARGIN: usize = 16;
const ROW_HEIGHT: usize = 76;
const BARS_LEFT: usize = 170;
const BAR_WIDTH_MAX: f64 = 400.0;

const STYLE: &str = "text{font:13px system-ui,sans-serif;fill:#1f2328}.title{font-weight:600}.ratio{font-size:18px;font-weight:600}\
    .page{fill:#fff}.value{fill:#0969da}.baseline{fill:#8c959f}line{stroke:#1f2328}\
    @media(prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117}.value{fill:#4493f8}.baseline{fill:#6e7681}\
    line{stroke:#e6edf3}}";

/// Each row has its own scale, which starts at zero.
pub(crate) fn svg(table: &Table) -> String {
    let height = table.rows.len() * ROW_HEIGHT + 3 * MARGIN;
    let [first, second] = table.columns.each_ref().map(|name| escaped(name));
    let rows: String = table.rows.iter().enumerate().map(|(index, row)| draw_row(table, row, index)).collect();
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\">\n\
         <title>{first} compared with {second}</title>\n<style>{STYLE}</style>\n\
         <rect class=\"page\" width=\"{WIDTH}\" height=\"{height}\" rx=\"6\"/>\n{rows}\
         <text x=\"{MARGIN}\" y=\"{}\">Bars show the median of the runs, and lines show their range.</text>\n</svg>\n",
        height - MARGIN,
    )
}

fn draw_row(table: &Table, row: &Row, index: usize) -> String {
    let top = MARGIN + index * ROW_HEIGHT;
    let scale = BAR_WIDTH_MAX / row.value.max.max(row.baseline.max);
    let direction = match row.goal {
        Some(Goal::AtLeast(_)) => " (higher is better)",
        Some(Goal::AtMost(_)) => " (lower is better)",
        None => "",
    };
    let [first, second] = &table.columns;
    let baseline = if row.is_against_itself { &format!("{first}, baseline") } else { second };
    format!(
        "<text x=\"{MARGIN}\" y=\"{}\"><tspan class=\"title\">{}</tspan>{direction}</text>\n{}{}\
         <text class=\"ratio\" x=\"{}\" y=\"{}\" text-anchor=\"end\">{:.2}×</text>\n",
        top + 12,
        escaped(&row.label),
        draw_bar("value", first, row.value, scale, top + 22),
        draw_bar("baseline", baseline, row.baseline, scale, top + 42),
        WIDTH - MARGIN,
        top + 46,
        row.ratio.median,
    )
}

fn draw_bar(class: &str, name: &str, spread: Spread, scale: f64, top: usize) -> String {
    let [from, to] = [spread.min, spread.max].map(|value| BARS_LEFT as f64 + value * scale);
    let (middle, text_y) = (top + 8, top + 13);
    format!(
        "<text x=\"{MARGIN}\" y=\"{text_y}\">{}</text>\
         <rect class=\"{class}\" x=\"{BARS_LEFT}\" y=\"{top}\" width=\"{:.1}\" height=\"16\"/>\
         <line x1=\"{from:.1}\" x2=\"{to:.1}\" y1=\"{middle}\" y2=\"{middle}\"/>\
         <text x=\"{:.1}\" y=\"{text_y}\">{}</text>\n",
        escaped(name),
        spread.median * scale,
        to + 8.0,
        rounded(spread.median),
    )
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_proportional_and_names_stay_text() {
        let rows = vec![Row::new("rate", "Rate".into(), &[200.0], &[50.0]).unwrap()];
        let svg = svg(&Table { columns: ["A".into(), "<B&".into()], rows, runs: Vec::new() });
        assert!(svg.contains("width=\"400.0\"") && svg.contains("width=\"100.0\"") && svg.contains("4.00×"), "{svg}");
        assert!(svg.contains("&lt;B&amp;") && !svg.contains("<B"), "{svg}");
    }
}
