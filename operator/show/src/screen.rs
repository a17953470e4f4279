//! A view that is refreshed repeatedly. On a terminal it is redrawn in place and limited to the window's height. For a
//! pipe the frames are appended.

use std::io::{self, IsTerminal, Write};

use crate::output::{is_read, say_parts};
use crate::terminal::{CLEAR, ERASE_BELOW, ERASE_REST, HOME, height, width};

/// Draws to standard output. The terminal is not cleared before the first frame, so that an earlier error stays
/// visible.
#[derive(Debug, Default)]
pub struct Screen {
    is_cleared: bool,
}

impl Screen {
    /// Draws sections that are each a list of lines. If the terminal has too few rows, the longest sections are
    /// truncated, with a note. Returns false if the reader has closed the pipe.
    ///
    /// # Errors
    /// If the write fails for another reason.
    pub fn draw(&mut self, parts: &[Vec<String>]) -> io::Result<bool> {
        let mut out = io::stdout();
        if !out.is_terminal() {
            return say_parts(parts);
        }
        let begin = if std::mem::replace(&mut self.is_cleared, true) { HOME } else { CLEAR };
        // The cursor needs the last row, and in the last column `ERASE_REST` would erase a character.
        let rows = rows(parts, width() - 1, height() - 1);
        let text: String = rows.iter().flat_map(|row| [row, ERASE_REST, "\n"]).collect();
        is_read(write!(out, "{begin}{text}{ERASE_BELOW}").and_then(|()| out.flush()))
    }
}

fn rows(parts: &[Vec<String>], columns: usize, rows_max: usize) -> Vec<String> {
    let parts: Vec<Vec<Vec<String>>> =
        parts.iter().map(|lines| lines.iter().map(|line| wrap(line, columns)).collect()).collect();
    let fits = |most: &usize| parts.iter().map(|lines| height_of(lines).min(*most)).sum::<usize>() <= rows_max;
    let most = (1..=rows_max).rev().find(fits).unwrap_or(1);
    let cut = |lines: &Vec<Vec<String>>| {
        if height_of(lines) <= most {
            return lines.concat();
        }
        let kept = (1..).take_while(|count| height_of(&lines[..*count]) < most).count();
        let more = wrap(&format!("… {} more", lines.len() - kept), columns).swap_remove(0);
        [lines[..kept].concat(), vec![more]].concat()
    };
    parts.iter().flat_map(cut).take(rows_max).collect()
}

fn height_of(wrapped: &[Vec<String>]) -> usize {
    wrapped.iter().map(Vec::len).sum()
}

/// Wraps a line instead of truncating it, because a shortened key or number would be misread.
fn wrap(line: &str, columns: usize) -> Vec<String> {
    let signs: Vec<char> = line.chars().collect();
    if signs.is_empty() { vec![String::new()] } else { signs.chunks(columns.max(1)).map(String::from_iter).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(name: &str, count: usize) -> Vec<String> {
        (0..count).map(|number| format!("{name}{number}")).collect()
    }

    #[test]
    fn what_fits_is_shown_whole_and_long_lines_go_on_below() {
        let parts = [vec!["0123456789".to_owned(), String::new()], part("a", 2)];
        assert_eq!(rows(&parts, 8, 5), ["01234567", "89", "", "a0", "a1"]);
    }

    #[test]
    fn the_longest_parts_give_way_so_that_the_first_line_and_the_last_stay() {
        let parts = [part("ready", 1), part("replica", 30), part("range", 4), part("move", 1)];
        let shown = ["ready0", "replica0", "replica1", "… 28 more", "range0", "range1", "… 2 more", "move0"];
        assert_eq!(rows(&parts, 79, 8), shown);
    }

    #[test]
    fn no_line_is_shown_in_part() {
        assert_eq!(rows(&[part("long line ", 3)], 8, 4), ["long lin", "e 0", "… 2 more"]);
    }

    #[test]
    fn no_terminal_is_too_small() {
        let parts = [part("replica", 30), Vec::new(), part("range", 4), part("move", 1)];
        for (columns, rows_max) in (0..12).flat_map(|columns| (0..40).map(move |rows| (columns, rows))) {
            let shown = rows(&parts, columns, rows_max);
            assert!(shown.len() <= rows_max && shown.iter().all(|row| row.chars().count() <= columns.max(1)));
        }
    }
}
