//! A restore from its order to `Done`.

use cell_types::restore::{CopiedVolume, LoadState, Loaded, Revocation, StoreUse};
use cell_types::{Era, Level, Lifecycle, MovePhase, Timestamp, UserId};
use planner::manual_moves::RequestedMove;
use planner::restore::{self, Order, Phase, Refusal, Report, Restore, Source};
use planner::{ConditionKind, RestoreFrom, Verb, assess, view};

use crate::support::example::{cell, range};
use crate::support::restoring::{NOW_S, Restoring, copies, from_backup};

const A: &str = "0000000000000000-4000000000000000";
const B: &str = "4000000000000000-8000000000000000";
const C: &str = "8000000000000000-c000000000000000";
const D: &str = "c000000000000000-10000000000000000";
const BC: &str = "4000000000000000-c000000000000000";

fn three_cells() -> Restoring {
    Restoring::new(&[("c0", &[A, B]), ("c1", &[C]), ("c2", &[D])])
}

fn c1_lost(backup: Loaded) -> Restoring {
    let mut cluster = three_cells();
    cluster.lose("c1", backup);
    cluster
}

fn restored(mut cluster: Restoring, cells: &[&str]) -> Restoring {
    cluster.order(&from_backup(cells)).unwrap();
    cluster.run_until(Phase::Done);
    cluster
}

fn only_c1_is_new() -> [String; 4] {
    [format!("c0 {A}"), format!("c0 {B}"), format!("c1 {C} new"), format!("c2 {D}")]
}

fn condition(cluster: &Restoring, kind: ConditionKind) -> (bool, &'static str) {
    let matching =
        assess(&cluster.desired, &cluster.observed).conditions.into_iter().find(|one| one.kind == kind).unwrap();
    (matching.holds, matching.reason)
}

fn user_in(text: &str) -> UserId {
    let mut users = (0..1_000).map(|number| format!("u{number}").parse::<UserId>().unwrap());
    users.find(|user| range(text).contains(user.placement())).unwrap()
}

fn revocation(text: &str, millis: u64) -> Revocation {
    Revocation { user: user_in(text), device: None, before: Timestamp::from_millis(millis) }
}

#[test]
fn a_lost_cell_passes_through_the_phases_and_is_ready_from_resyncing_on() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    cluster.order(&from_backup(&["c1"])).unwrap();
    for phase in [Phase::Fencing, Phase::Loading, Phase::Starting] {
        cluster.run_until(phase);
        assert_eq!(condition(&cluster, ConditionKind::Ready), (false, "Restoring"));
        assert_eq!(condition(&cluster, ConditionKind::Blocked), (false, "NotBlocked"));
    }
    cluster.run_until(Phase::Resyncing);
    assert_eq!(condition(&cluster, ConditionKind::Ready), (true, "Serving"));
    cluster.run_until(Phase::Done);
    assert_eq!(cluster.owners(), only_c1_is_new());
    assert_eq!(
        serde_json::to_value(view::restore(&cluster.observed)).unwrap(),
        serde_json::json!({"era": NOW_S, "cells": ["c1"], "phase": "Done", "emptyRanges": [],
            "restoredUntil": {"c1": "1970-01-01T00:00:01.000Z"}, "message": "restored c1"})
    );
}

#[test]
fn after_a_crash_at_any_step_the_repeated_action_and_a_lost_load_change_nothing() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    cluster.order(&from_backup(&["c1"])).unwrap();
    while cluster.record().is_open() {
        let verb = cluster.step();
        let mut crashed = cluster.clone();
        crashed.perform(&verb);
        crashed.status("c1").durability.load = None;
        crashed.run_until(Phase::Done);
        assert_eq!(crashed.owners(), only_c1_is_new(), "after {verb}");
    }
}

#[test]
fn the_target_of_a_move_is_lost_at_each_step() {
    let at_source = [format!("c0 {A}"), format!("c0 {B} new"), format!("c1 {C} new"), format!("c2 {D}")].to_vec();
    let at_target = vec![format!("c0 {A}"), format!("c1 {BC} new"), format!("c2 {D}")];
    let (before, after) = (copies(&[(C, 1)]), copies(&[(B, 2), (C, 1)]));
    for (phase, backup, owners) in [
        (MovePhase::Copying, &before, only_c1_is_new().to_vec()),
        (MovePhase::HandingOver, &before, at_source.clone()),
        (MovePhase::HandingOver, &after, at_target.clone()),
        (MovePhase::CleaningUp, &before, at_source),
        (MovePhase::CleaningUp, &after, at_target),
    ] {
        let mut cluster = c1_lost(backup.clone());
        cluster.sends("c0", B, "c1", phase);
        cluster.status("c0").ranges.retain(|(owned, _)| phase != MovePhase::CleaningUp || *owned != range(B));
        assert_eq!(restored(cluster, &["c1"]).owners(), owners, "{phase:?}");
    }
}

#[test]
fn a_healthy_cell_keeps_what_it_serves_whatever_the_backup_claims() {
    assert_eq!(restored(c1_lost(copies(&[(B, 9), (C, 1)])), &["c1"]).owners(), only_c1_is_new());
}

#[test]
fn a_cell_that_does_not_answer_is_not_proposed_for_a_restore() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    cluster.observed.cells.get_mut(&cell("c0")).unwrap().slots.values_mut().for_each(|slot| slot.status = None);
    let refusal = cluster.order(&from_backup(&["c1"])).unwrap_err();
    assert!(matches!(refusal, Refusal::NotAnswering { .. }) && !refusal.to_string().contains("name it"), "{refusal}");
    assert_eq!(condition(&cluster, ConditionKind::Ready), (false, "NotAnswering"));
}

#[test]
fn of_two_lost_cells_the_one_with_the_later_copy_gets_the_range() {
    let mut cluster = c1_lost(copies(&[(B, 2), (C, 1)]));
    cluster.lose("c0", copies(&[(A, 1), (B, 1)]));
    assert_eq!(cluster.order(&from_backup(&["c1"])), Err(Refusal::NoLeader(cell("c0"))));
    let owners = [format!("c0 {A} new"), format!("c1 {BC} new"), format!("c2 {D}")];
    assert_eq!(restored(cluster, &["c0", "c1"]).owners(), owners);
}

#[test]
fn fencing_raises_old_data_to_the_oldest_level_and_ends_moves_between_healthy_cells() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    (cluster.status("c2").level, cluster.observed.is_finalize_deferred) = (Level::new(3), true);
    cluster.sends("c0", B, "c2", MovePhase::Copying);
    cluster.order(&from_backup(&["c1"])).unwrap();
    let kinds: Vec<_> = cluster.run_until(Phase::Loading).iter().map(Verb::kind).collect();
    assert_eq!(kinds, ["Activate", "RestoreStep", "RestoreStep", "TakeBack", "RecordRestore"]);

    cluster.step();
    cluster.sends("c0", A, "c2", MovePhase::HandingOver);
    assert!(cluster.plan().iter().all(|action| matches!(action.verb, Verb::Wait { .. })));
}

#[test]
fn nothing_is_scaled_updated_or_moved_while_an_order_is_open() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    cluster.order(&from_backup(&["c1"])).unwrap();
    cluster.desired = crate::support::cluster::spec(5, 1);
    cluster.observed.cells.get_mut(&cell("c0")).unwrap().slots.values_mut().for_each(|slot| slot.outdated = true);
    let manual = RequestedMove { range: range(A), to: cell("c2") }.next(&cluster.observed);
    assert_eq!(manual.iter().map(|action| action.verb.kind()).collect::<Vec<_>>(), ["Wait"]);
    cluster.run_until(Phase::Done);
    assert_eq!(cluster.observed.cells.len(), 3);
    assert!(cluster.plan().iter().any(|action| action.verb.to_string() == "start c3-0"));
}

#[test]
fn revocations_are_repeated_in_restored_ranges_before_serving_and_erasures_before_done() {
    let revocations = vec![revocation(C, 5), revocation(C, 7), revocation(A, 6)];
    let mut cluster = c1_lost(Loaded { revocations, erasures: vec![user_in(A)], ..copies(&[(C, 1)]) });
    cluster.order(&from_backup(&["c1"])).unwrap();
    cluster.run_until(Phase::Resyncing);
    assert_eq!(cluster.revoked, [(cell("c1"), revocation(C, 7))]);
    cluster.run_until(Phase::Done);
    assert_eq!(cluster.erased, [user_in(A)]);
}

#[test]
fn a_restore_that_cannot_read_the_notes_fails_until_an_order_does_without_them() {
    let mut cluster = c1_lost(Loaded { notes_error: Some("the store is down".to_owned()), ..copies(&[(C, 1)]) });
    cluster.order(&from_backup(&["c1"])).unwrap();
    cluster.run_until(Phase::Failed);
    assert!(cluster.record().message.as_ref().unwrap().contains("--skip-erasures"));

    cluster.order(&Order { skip_erasures: true, ..from_backup(&["c1"]) }).unwrap();
    cluster.run_until(Phase::Done);
    let message = view::restore(&cluster.observed).unwrap().message;
    assert!(message.starts_with("restored c1; warning: ") && message.contains("the store is down"), "{message}");
}

#[test]
fn a_cell_that_is_lost_again_during_its_restore_gets_a_later_era_and_inherits_the_unfinished_work() {
    let mut cluster = c1_lost(Loaded { erasures: vec![user_in(C)], ..copies(&[(C, 1)]) });
    cluster.order(&from_backup(&["c1"])).unwrap();
    cluster.run_until(Phase::Resyncing);
    let first = cluster.record().era;
    cluster.lose("c1", copies(&[(C, first.epoch().get())]));
    let cluster = restored(cluster, &["c1"]);
    assert_eq!((cluster.record().era.get(), cluster.since), (first.get() + 1, Some(first)));
    assert_eq!((cluster.owners(), cluster.erased), (only_c1_is_new().to_vec(), vec![user_in(C)]));
}

#[test]
fn a_range_without_a_copy_fails_the_restore_until_a_new_order_allows_it() {
    let mut cluster = c1_lost(copies(&[]));
    cluster.order(&from_backup(&["c1"])).unwrap();
    let report = Report::of(cluster.record(), &cluster.observed, &[(cell("c1"), copies(&[]))].into()).to_string();
    assert!(
        report.contains("until 1970-01-01T00:00:01.000Z") && report.contains(&format!("{C} has no copy")),
        "{report}"
    );
    cluster.run_until(Phase::Failed);
    assert!(view::restore(&cluster.observed).unwrap().message.contains(C));
    assert_eq!(condition(&cluster, ConditionKind::Blocked), (true, "RestoreFailed"));

    cluster.order(&Order { allow_empty: true, ..from_backup(&["c1"]) }).unwrap();
    cluster.run_until(Phase::Done);
    assert_eq!((cluster.owners(), cluster.record().empty.clone()), (only_c1_is_new().to_vec(), vec![range(C)]));
}

#[test]
fn a_damaged_object_or_a_lost_staged_volume_fails_the_restore() {
    let mut damaged = c1_lost(copies(&[]));
    damaged.sources.insert(cell("c1"), LoadState::Failed("c1/0/log/7 is damaged".to_owned()));
    damaged.order(&from_backup(&["c1"])).unwrap();
    damaged.run_until(Phase::Failed);
    assert_eq!(damaged.record().message.as_deref(), Some("failed to load c1: c1/0/log/7 is damaged"));

    let mut wiped = c1_lost(copies(&[(C, 1)]));
    wiped.order(&from_backup(&["c1"])).unwrap();
    wiped.run_until(Phase::Starting);
    wiped.lose("c1", copies(&[(C, 1)]));
    wiped.run_until(Phase::Failed);
    assert_eq!(restored(wiped, &["c1"]).owners(), only_c1_is_new());
}

#[test]
fn an_order_that_replaces_an_undecided_one_names_its_cells_again() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    cluster.order(&from_backup(&["c1"])).unwrap();
    while !cluster.status("c1").serving {
        cluster.step();
    }
    cluster.lose("c2", copies(&[(D, 1)]));
    assert_eq!(cluster.order(&from_backup(&["c2"])), Err(Refusal::AlsoNeedsRestore(cell("c1"))));
    assert_eq!(restored(cluster, &["c1", "c2"]).owners()[2..], [format!("c1 {C} new"), format!("c2 {D} new")]);
}

#[test]
fn an_order_is_refused_for_a_serving_or_unknown_cell_and_beside_an_old_program() {
    let mut cluster = c1_lost(copies(&[(C, 1)]));
    assert!(matches!(cluster.order(&from_backup(&["c0", "c1"])), Err(Refusal::Serving { .. })));
    assert_eq!(cluster.order(&from_backup(&["c9"])), Err(Refusal::NoSuchCell(cell("c9"))));
    cluster.status("c2").level_supported = Level::new(5);
    assert_eq!(cluster.order(&from_backup(&["c1"])), Err(Refusal::TooOld("c2-0".parse().unwrap())));
}

#[test]
fn a_rolled_back_cell_is_blocked_until_it_is_restored() {
    let mut cluster = three_cells();
    cluster.status("c1").durability.rolled_back = Some("the store has a longer log".to_owned());
    cluster.sources.insert(cell("c1"), LoadState::Loaded(copies(&[(C, 1)])));
    assert_eq!(condition(&cluster, ConditionKind::Blocked), (true, "RolledBack"));
    assert!(!condition(&cluster, ConditionKind::Ready).0);
    assert_eq!(condition(&restored(cluster, &["c1"]), ConditionKind::Blocked), (false, "NotBlocked"));
}

#[test]
fn a_whole_cluster_is_restored_without_a_bootstrap_and_scales_afterwards() {
    let mut cluster = Restoring::new(&[]);
    let store = "s3://bucket/older".to_owned();
    cluster.desired.restore =
        Some(RestoreFrom { store, endpoint: None, region: None, secret: None, key_file: None, at: None });
    assert_eq!(cluster.step().to_string(), "start c0-0");
    assert_eq!(cluster.plan().iter().map(|action| action.verb.kind()).collect::<Vec<_>>(), ["Wait"]);
    assert_eq!(restore::replica_to_list_store(&cluster.desired, &cluster.observed), Some(&"c0-0".parse().unwrap()));

    let highest = Era::new(1_900_000_000);
    cluster.observed.restore =
        Some(Restore::of_cluster([cell("c1"), cell("c3")].into(), "s3://bucket/older", None, highest, NOW_S));
    cluster.observed.cells.extend(["c1", "c3"].map(|name| (cell(name), Default::default())));
    cluster.sources.insert(cell("c1"), LoadState::Loaded(copies(&[(A, 1), (D, 1)])));
    cluster.sources.insert(cell("c3"), LoadState::Loaded(copies(&[(BC, 2)])));
    cluster.run_until(Phase::Done);
    assert_eq!(cluster.owners(), [format!("c1 {A} new"), format!("c1 {D} new"), format!("c3 {BC} new")]);
    assert!(cluster.status("c3").ranges[0].1 > highest.epoch());
    assert_eq!(planner::cells(&cluster.desired, &cluster.observed), [cell("c1")]);
    assert!(cluster.plan().iter().any(|action| action.why.contains("c3 is being removed")), "{:#?}", cluster.plan());
}

#[test]
fn consent_to_one_empty_range_does_not_cover_another() {
    let mut cluster = c1_lost(copies(&[]));
    cluster.lose("c2", Loaded { last_owned: vec![range(D)], ..Loaded::default() });
    let mut order = from_backup(&["c1"]);
    order.cells.insert(cell("c2"), Source::Nothing);
    cluster.order(&Order { empty: vec![range(A)], ..order.clone() }).unwrap();
    cluster.run_until(Phase::Failed);
    assert!(cluster.record().message.as_ref().unwrap().starts_with(&format!("no copy is left of {C};")));
    cluster.order(&Order { empty: vec![range(C)], ..order }).unwrap();
    cluster.run_until(Phase::Done);
}

#[test]
fn a_serving_cell_is_accepted_only_if_it_contradicts_the_others_and_is_fenced_first() {
    let mut cluster = three_cells();
    cluster.sources.insert(cell("c1"), LoadState::Loaded(copies(&[(C, 1)])));
    let cells = [(cell("c1"), Source::Replica("c1-0".parse().unwrap()))].into();
    let order = Order { cells, ..Order::default() };
    assert!(matches!(cluster.order(&order), Err(Refusal::Serving { .. })));
    let contested = cluster.status("c0").ranges[0];
    cluster.status("c1").ranges.push(contested);
    let from_backup = Order { cells: [(cell("c1"), Source::Backup { at: None })].into(), ..Order::default() };
    assert!(matches!(cluster.order(&from_backup), Err(Refusal::Serving { .. })));
    cluster.order(&order).unwrap();
    let verbs = cluster.run_until(Phase::Loading);
    assert!(verbs.iter().any(|verb| verb.to_string() == "commit the fence in c1"), "{verbs:#?}");
}

fn make_copy(cluster: &mut Restoring, name: &str, is_foreign: bool, backup_end: Result<u64, String>) {
    let status = cluster.status(name);
    (status.role, status.lifecycle, status.serving) = (cell_types::Role::Follower, Lifecycle::Joining, false);
    status.log_index = 50;
    status.durability.copied = Some(CopiedVolume { is_foreign, now: Timestamp::from_millis(NOW_S * 1000), backup_end });
}

#[test]
fn a_copy_is_not_chosen_while_other_cells_may_hold_a_newer_backup() {
    let mut cluster = three_cells();
    make_copy(&mut cluster, "c1", false, Ok(0));
    assert_eq!(condition(&cluster, ConditionKind::Blocked).1, "RolledBack");
}

#[test]
fn cells_on_copied_volumes_begin_a_new_era_together() {
    let mut cluster = three_cells();
    cluster.desired.backup = Some(planner::Backup::new("s3://bucket".to_owned()));
    for (name, owned) in [("c1", C), ("c2", D)] {
        make_copy(&mut cluster, name, false, Ok(50));
        cluster.sources.insert(cell(name), LoadState::Loaded(copies(&[(owned, 1)])));
    }
    cluster.step();
    assert_eq!(cluster.record().order.cells[&cell("c2")], Source::Replica("c2-0".parse().unwrap()));
    cluster.run_until(Phase::Done);
    assert_eq!(cluster.owners()[2..], [format!("c1 {C} new"), format!("c2 {D} new")]);
}

#[test]
fn a_foreign_volume_or_a_copy_that_may_be_older_than_the_backup_is_never_chosen() {
    for (is_foreign, backup_end, reason) in
        [(true, Ok(0), "QuorumLost"), (false, Ok(51), "RolledBack"), (false, Err("down".into()), "NotBlocked")]
    {
        let mut cluster = three_cells();
        cluster.desired.backup = Some(planner::Backup::new("s3://bucket".to_owned()));
        make_copy(&mut cluster, "c1", is_foreign, backup_end);
        assert_eq!(
            (condition(&cluster, ConditionKind::Blocked).1, condition(&cluster, ConditionKind::Ready).0),
            (reason, false)
        );
        assert!(cluster.plan().iter().all(|action| !matches!(action.verb, Verb::RecordRestore(_))), "{reason}");
    }
}

#[test]
fn a_new_cluster_is_bootstrapped_only_once_its_store_is_known_to_be_empty() {
    let mut cluster = Restoring::new(&[]);
    cluster.desired.backup = Some(planner::Backup::new("s3://bucket".to_owned()));
    cluster.step();
    let (occupied, unknown) = (StoreUse::Occupied("chat".into()), StoreUse::Unknown("denied".into()));
    for (store_use, kind) in [
        (None, "Wait"),
        (Some(occupied), "Blocked"),
        (Some(unknown), "Blocked"),
        (Some(StoreUse::Vacant), "RecordFounders"),
    ] {
        cluster.status("c0").durability.store_use = store_use;
        assert_eq!(cluster.plan().iter().map(|action| action.verb.kind()).collect::<Vec<_>>(), [kind]);
    }
}

#[test]
fn a_restore_in_the_spec_of_a_cluster_with_other_data_blocks() {
    let mut cluster = restored(c1_lost(copies(&[(C, 1)])), &["c1"]);
    let store = "s3://bucket/older".to_owned();
    cluster.desired.past_restore =
        Some(RestoreFrom { store, endpoint: None, region: None, secret: None, key_file: None, at: None });
    assert_eq!(condition(&cluster, ConditionKind::Blocked), (true, "RestoreNotFollowed"));
    assert_eq!(condition(&cluster, ConditionKind::Ready), (false, "RestoreNotFollowed"));
}
