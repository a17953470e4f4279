//! Replays the saved plans. Each once violated a guarantee, and must pass unless it has a planted bug.

use std::fs;
use std::path::Path;

use e2e_sim::plan::SavedPlan;
use e2e_sim::simulation::{self, TraceMode};

#[test]
fn saved_plans_fail_only_with_a_planted_bug() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("plans");
    let mut count = 0;
    for file in fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        let SavedPlan { why, plan } = SavedPlan::read(&fs::read_to_string(&path).unwrap()).unwrap();
        assert!(why.ends_with('.'), "{}: say in a sentence what it shows, not \"{why}\"", path.display());
        let findings = simulation::run(&plan, &TraceMode::Silent).findings;
        assert_eq!(!findings.is_empty(), plan.bug.is_some(), "{}: {findings:?}", path.display());
        count += 1;
    }
    assert!(count > 0, "there are kept plans");
}
