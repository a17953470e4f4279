//! A view that is refreshed repeatedly. On a terminal it is redrawn in place and limited to the window's height. For a
//! pipe the frames are appended.

use std::io::{self, IsTerminal, Write};

use crate::output::{print_sections, tolerate_closed_pipe};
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
    pub fn draw(&mut self, sections: &[Vec<String>]) -> io::Result<bool> {
        let mut out = io::stdout();
        if !out.is_terminal() {
            return print_sections(sections);
        }
        let begin = if std::mem::replace(&mut self.is_cleared, true) { HOME } else { CLEAR };
        // The cursor needs the last row, and in the last column `ERASE_REST` would erase a character.
        let rows = rows(sections, width() - 1, height() - 1);
        let text: String = rows.iter().flat_map(|row| [row, ERASE_REST, "\n"]).collect();
        tolerate_closed_pipe(write!(out, "{begin}{text}{ERASE_BELOW}").and_then(|()| out.flush()))
    }
}

fn rows(sections: &[Vec<String>], columns: usize, rows_max: usize) -> Vec<String> {
    let sections: Vec<Vec<Vec<String>>> =
        sections.iter().map(|lines| lines.iter().map(|line| wrap(line, columns)).collect()).collect();
    let fits =
        |height_max: &usize| sections.iter().map(|lines| height_of(lines).min(*height_max)).sum::<usize>() <= rows_max;
    let height_max = (1..=rows_max).rev().find(fits).unwrap_or(1);
    let cut = |lines: &Vec<Vec<String>>| {
        if height_of(lines) <= height_max {
            return lines.concat();
        }
        let kept = (1..).take_while(|count| height_of(&lines[..*count]) < height_max).count();
        let more = wrap(&format!("… {} more", lines.len() - kept), columns).swap_remove(0);
        [lines[..kept].concat(), vec![more]].concat()
    };
    sections.iter().flat_map(cut).take(rows_max).collect()
}

fn height_of(wrapped: &[Vec<String>]) -> usize {
    wrapped.iter().map(Vec::len).sum()
}

/// Wraps a line instead of truncating it, because a shortened key or number would be misread.
fn wrap(line: &str, columns: usize) -> Vec<String> {
    let chars: Vec<char> = line.chars().collect();
    if chars.is_empty() { vec![String::new()] } else { chars.chunks(columns.max(1)).map(String::from_iter).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(name: &str, count: usize) -> Vec<String> {
        (0..count).map(|number| format!("{name}{number}")).collect()
    }

    #[test]
    fn sections_that_fit_are_shown_in_full_and_long_lines_wrap() {
        let sections = [vec!["0123456789".to_owned(), String::new()], part("a", 2)];
        assert_eq!(rows(&sections, 8, 5), ["01234567", "89", "", "a0", "a1"]);
    }

    #[test]
    fn the_longest_sections_are_truncated_so_that_the_first_and_last_lines_stay() {
        let sections = [part("ready", 1), part("replica", 30), part("range", 4), part("move", 1)];
        let shown = ["ready0", "replica0", "replica1", "… 28 more", "range0", "range1", "… 2 more", "move0"];
        assert_eq!(rows(&sections, 79, 8), shown);
    }

    #[test]
    fn no_line_is_shown_in_part() {
        assert_eq!(rows(&[part("long line ", 3)], 8, 4), ["long lin", "e 0", "… 2 more"]);
    }

    #[test]
    fn no_terminal_is_too_small() {
        let sections = [part("replica", 30), Vec::new(), part("range", 4), part("move", 1)];
        for (columns, rows_max) in (0..12).flat_map(|columns| (0..40).map(move |rows| (columns, rows))) {
            let shown = rows(&sections, columns, rows_max);
            assert!(shown.len() <= rows_max && shown.iter().all(|row| row.chars().count() <= columns.max(1)));
        }
    }
}
