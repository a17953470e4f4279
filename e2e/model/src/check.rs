//! Assertions for the models' tests: that every state is safe, or that a shortest path leads to an unsafe one.

use std::fmt::Debug;
use std::hash::Hash;

use stateright::{Checker, Expectation, HasDiscoveries, Model};

use crate::bootstrap::Bootstrap;
use crate::joining::Joining;
use crate::moving::Moving;
use crate::restoring::Restoring;
use crate::resyncing::Resyncing;

impl Check for Bootstrap {}
impl Check for Joining {}
impl Check for Moving {}
impl Check for Restoring {}
impl Check for Resyncing {}

/// The assertions print their paths. `cargo test -p e2e-model -- --nocapture` also shows the expected ones.
pub(crate) trait Check:
    Model<State: Clone + Debug + Hash + PartialEq + Send + Sync, Action: Clone + Debug + PartialEq>
    + Clone
    + Send
    + Sync
    + 'static
{
    /// Asserts that all invariants hold in all states, and that every `sometimes` property is reached. Fewer than
    /// `states_min` states mean that the model has lost its interleavings.
    #[track_caller]
    fn assert_safe(&self, states_min: usize) {
        let checker = self.clone().checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        let discoveries = checker.discoveries();
        for property in self.properties() {
            let is_discovered = discoveries.contains_key(property.name);
            match property.expectation {
                Expectation::Sometimes => assert!(is_discovered, "never reached: {}", property.name),
                _ if is_discovered => panic!("broken: {}\n{}", property.name, self.shortest_path(property.name)),
                _ => {}
            }
        }
        let states = checker.unique_state_count();
        println!("{states} states, at most {} steps away", checker.max_depth() - 1);
        assert!(states >= states_min, "only {states} states");
    }

    /// Asserts that some state violates this property.
    #[track_caller]
    fn assert_breaks(&self, property: &'static str) {
        println!("broken: {property}\n{}", self.shortest_path(property));
    }

    /// Explores all states, and returns the violated properties.
    fn broken(&self) -> Vec<&'static str> {
        let discoveries = self.clone().checker().spawn_bfs().join().discoveries();
        let properties = self.properties().into_iter();
        let broken = properties.filter(|property| !matches!(property.expectation, Expectation::Sometimes));
        broken.map(|property| property.name).filter(|name| discoveries.contains_key(name)).collect()
    }

    /// Formats a shortest counterexample: the initial state, one action per line, and the violating state.
    #[track_caller]
    fn shortest_path(&self, property: &'static str) -> String {
        let mut shortest = None;
        let mut states_max = usize::MAX;
        // The checker visits many states before it stops, and reports the last discovery, so the depth limit is lowered
        // until none remains.
        loop {
            let checker = self.clone().checker().target_max_depth(states_max);
            let checker = checker.finish_when(HasDiscoveries::AnyOf([property].into())).spawn_bfs().join();
            let Some(path) = checker.discovery(property) else { break };
            let steps = path.into_vec();
            states_max = steps.len();
            shortest = Some(steps);
        }
        let steps = shortest.unwrap_or_else(|| panic!("nothing breaks: {property}"));
        let line = |(number, (state, action)): (usize, &(Self::State, Option<Self::Action>))| match action {
            Some(action) if number == 0 => format!("{state:?}\n  {action:?}"),
            Some(action) => format!("  {action:?}"),
            None => format!("{state:?}"),
        };
        steps.iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
    }
}
