//! Maps a close code to the client's reaction.

/// The classes of close codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CloseAction {
    /// Reconnect and resume.
    Resume,
    /// Reconnect to another server, after a delay.
    Later,
    /// Another connection of this device has taken over. Do not reconnect.
    Replaced,
    /// Get a fresh token, then resume.
    Refresh,
    /// Drop the cursor and start from a snapshot.
    Resync,
    /// Do not reconnect.
    Terminal,
}

impl CloseAction {
    /// A missing close frame, or a code of an unknown class, is treated like 4000.
    pub(super) fn of(code: Option<u16>) -> Self {
        match code {
            Some(4105) => Self::Replaced,
            Some(4100..=4199) => Self::Later,
            Some(4200..=4299) => Self::Refresh,
            Some(4300..=4399) => Self::Resync,
            // The client sends `hello` immediately, so a hello timeout means that the network was slow.
            Some(4401) => Self::Resume,
            Some(4400..=4499) => Self::Terminal,
            _ => Self::Resume,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_class_of_a_code_selects_the_action_and_unknown_ones_are_like_4000() {
        let cases = [
            (Some(4000), CloseAction::Resume),
            (Some(4099), CloseAction::Resume),
            (Some(4100), CloseAction::Later),
            (Some(4105), CloseAction::Replaced),
            (Some(4199), CloseAction::Later),
            (Some(4201), CloseAction::Refresh),
            (Some(4301), CloseAction::Resync),
            (Some(4400), CloseAction::Terminal),
            (Some(4401), CloseAction::Resume),
            (Some(4499), CloseAction::Terminal),
            (Some(4500), CloseAction::Resume),
            (Some(1006), CloseAction::Resume),
            (Some(1000), CloseAction::Resume),
            (None, CloseAction::Resume),
        ];
        for (code, action) in cases {
            assert_eq!(CloseAction::of(code), action, "{code:?}");
        }
    }
}
