//! Protocol checks on a real cluster of three replicas. The checks without faults run first and concurrently, followed
//! by those that kill processes.

mod administered;
mod amending;
mod api_access;
mod api_benchmark;
mod api_conversations;
mod api_events;
mod api_import;
mod api_search;
mod api_stored;
mod api_users;
mod attachments;
mod clearing;
mod company;
mod counting;
mod devices;
mod ending;
mod failover;
mod flow;
mod frames;
mod group_admin;
mod groups;
mod history;
mod inline;
mod limited;
mod lists;
mod moderation;
mod opening;
mod overload;
mod personal;
mod pins;
mod pushes;
mod receipts;
mod search_benchmark;
mod searching;
mod secured;
mod sending;

use std::time::Duration;

use e2e_conformance::checks::alone;
use e2e_conformance::{Checks, Way, World};
use e2e_faults::{LocalCluster, Options};

#[tokio::test(flavor = "multi_thread")]
async fn the_protocol_holds() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let world = World::of(&mut cluster).await?;

    let mut checks = Checks::new(&world);
    checks.start(opening::tokens_are_judged);
    checks.start(opening::a_resume_token_is_good_at_every_gateway_and_for_its_device_only);
    checks.start(opening::a_cursor_is_honoured_or_told_why_not);
    checks.start(opening::a_first_session_is_told_everything_in_a_snapshot);
    checks.start(opening::other_ways_in_are_not_found);
    checks.start(frames::a_body_is_kept_byte_for_byte);
    checks.start(frames::what_a_body_may_not_be_is_refused);
    checks.start(frames::broken_frames_end_a_connection_with_their_code);
    checks.start(frames::malformed_frames_are_answered_and_the_tenth_in_a_row_closes);
    checks.start(sending::more_than_the_limit_in_flight_is_refused_and_the_rest_keeps_its_order);
    start_common(&mut checks);
    start_lasting(&mut checks);
    checks.start(receipts::every_sender_is_told_however_much_is_acked_at_once);
    checks.start(flow::a_window_is_512_events_and_acks_open_it);
    checks.start(flow::a_window_is_a_mebibyte);
    checks.start(flow::the_window_holds_during_replay);
    checks.start(devices::the_later_hello_of_a_device_wins);
    checks.start(devices::thirty_three_devices_are_served);
    checks.start(pins::a_conversation_has_at_most_fifty_pins);
    checks.start(counting::only_what_can_be_read_is_unread);
    checks.start(inline::only_a_connection_that_asks_gets_messages_with_the_head);
    checks.hold().await;

    alone(failover::the_client_of_a_killed_gateway_goes_on_at_another(&mut cluster, &world)).await?;
    alone(failover::clients_of_other_gateways_miss_nothing_when_the_leader_is_killed(&mut cluster, &world)).await?;
    alone(failover::a_replaced_connection_stays_replaced_after_a_failover(&mut cluster, &world)).await?;
    alone(failover::without_a_majority_nothing_is_acknowledged_and_status_says_so(&mut cluster, &world)).await?;
    alone(failover::what_was_acknowledged_survives_the_death_of_all(&mut cluster, &world)).await?;
    alone(failover::before_a_planned_end_comes_a_goaway(cluster, &world)).await
}

/// Runs the checks that also apply without a WebSocket, on one cluster per transport in turn.
#[tokio::test(flavor = "multi_thread")]
async fn it_holds_over_http() -> anyhow::Result<()> {
    for way in [Way::Stream, Way::Polls] {
        let mut cluster = LocalCluster::of_three().await?;
        let world = World { way, ..World::of(&mut cluster).await? };
        let mut checks = Checks::new(&world);
        start_common(&mut checks);
        if way == Way::Stream {
            start_lasting(&mut checks);
        }
        checks.hold().await;
        cluster.finish().await?;
    }
    Ok(())
}

/// Clients do not notice that the home cell of a user or conversation changes between commands.
#[tokio::test(flavor = "multi_thread")]
async fn it_holds_while_ranges_move() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(3).await?;
    // Without a pause, most checks would finish before the first range has moved.
    let pause = Duration::from_millis(110);
    let mut checks = Checks::new(&World { pause, ..World::of(&mut cluster).await? });
    start_common(&mut checks);
    start_lasting(&mut checks);
    checks.start(receipts::an_ack_counts_though_its_device_leaves_at_once);
    checks.start(flow::small_messages_that_were_deleted_fill_no_window);
    checks.start(inline::only_a_connection_that_asks_gets_messages_with_the_head);
    let mut moves = 0;
    tokio::select! {
        () = checks.hold() => {}
        failed = keep_moving(&cluster, &mut moves) => failed?,
    }
    println!("{moves} moves");
    assert!(moves >= 2, "only {moves} moves ended meanwhile");
    cluster.finish().await
}

/// Moves the halves of the key space around three cells. The planner rebalances in between, which causes more moves.
async fn keep_moving(cluster: &LocalCluster, moves: &mut usize) -> anyhow::Result<()> {
    let halves = ["0-8000000000000000", "8000000000000000-10000000000000000"];
    loop {
        cluster.move_range(halves[*moves % 2], ["c2", "c0", "c1"][*moves % 3]).await?;
        *moves += 1;
    }
}

/// Checks the settings of a user whose home cell differs from that of their conversations.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn it_holds_over_two_cells() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let world = World::of(&mut cluster).await?;
    let mut checks = Checks::new(&world);
    checks.start(personal::decisions_reach_ones_own_cell);
    checks.start(personal::what_was_just_begun_can_be_muted);
    checks.hold().await;
    cluster.finish().await
}

/// Starts the checks that apply to every transport.
fn start_common(checks: &mut Checks) {
    checks.start(counting::an_emoji_is_one_reaction_in_both_spellings);
    checks.start(counting::nobody_is_put_into_a_group_by_a_user_whom_they_block);
    checks.start(sending::every_device_gets_the_conversation_and_then_the_message);
    checks.start(sending::a_repeat_is_answered_as_the_first_time);
    checks.start(sending::a_mid_is_the_senders_and_the_conversations);
    checks.start(sending::a_message_waits_for_the_one_it_comes_after);
    checks.start(sending::what_its_conversation_refuses_holds_back_no_other_send);
    checks.start(sending::a_chat_with_oneself_has_one_member);
    checks.start(sending::who_is_no_member_finds_nothing);
    checks.start(history::pages_go_in_every_direction);
    checks.start(history::a_page_of_large_messages_ends_early);
    checks.start(lists::conversations_are_listed_by_activity);
    checks.start(groups::a_group_is_made_once);
    checks.start(groups::all_members_see_one_order);
    checks.start(groups::members_come_and_go_in_the_conversations_order);
    checks.start(groups::a_role_says_what_a_member_may_do);
    checks.start(groups::an_owner_who_leaves_hands_the_role_over);
    checks.start(groups::a_group_chooses_what_new_members_see);
    checks.start(groups::receipts_of_a_group_are_a_page_and_no_events);
    checks.start(groups::a_large_group_is_told_of_its_head_and_asks);
    checks.start(groups::who_is_no_member_finds_no_group);
    checks.start(amending::an_edit_reaches_every_device_and_a_late_repeat_undoes_nothing);
    checks.start(amending::a_reaction_is_there_once_until_it_is_taken_back);
    checks.start(amending::an_answer_names_the_message_that_it_answers);
    checks.start(personal::whom_one_blocks_cannot_write_and_is_told_nothing);
    checks.start(personal::who_never_wrote_can_be_blocked);
    checks.start(personal::a_conversation_is_muted_and_archived_for_oneself);
    checks.start(opening::a_new_cluster_announces_all_features);
    checks.start(pins::both_users_of_a_direct_conversation_can_pin);
    checks.start(pins::in_a_group_only_admins_and_the_owner_can_pin);
    checks.start(pins::a_pin_from_before_a_member_joined_is_invisible);
    checks.start(pins::deleted_and_hidden_messages_leave_the_list_silently);
    checks.start(pins::a_large_group_receives_a_head_instead_of_a_pin);
    checks.start(group_admin::admins_and_the_owner_can_rename_a_group);
    checks.start(group_admin::a_retried_rename_does_not_undo_a_later_one);
    checks.start(group_admin::a_large_group_receives_a_rename_with_a_head);
    checks.start(group_admin::only_the_owner_can_transfer_a_group);
    checks.start(clearing::cleared_messages_are_hidden_on_all_devices_of_one_user);
    checks.start(clearing::clear_only_grows_and_is_clamped_to_the_head);
    checks.start(searching::all_filters_must_match);
    checks.start(searching::a_search_finds_only_what_history_shows);
    checks.start(searching::a_search_across_conversations_follows_the_list);
}

/// Starts the checks that need a persistent connection: for `welcome` on resume, explicit acks, presence and typing.
fn start_lasting(checks: &mut Checks) {
    checks.start(amending::a_deleted_body_is_never_shown_again);
    checks.start(groups::who_has_left_is_not_shown_what_was_deleted_since);
    checks.start(company::whoever_watches_hears_who_comes_online);
    checks.start(company::one_decides_who_sees_that_one_is_online);
    checks.start(company::typing_is_heard_by_the_others_and_leaves_no_trace);
    checks.start(receipts::reading_is_a_maximum_that_both_sides_hear_of);
    checks.start(receipts::a_send_raises_ones_own_read_without_an_event);
    checks.start(receipts::what_a_device_acked_is_delivered);
    checks.start(personal::a_message_deleted_for_oneself_is_gone_on_every_device);
    checks.start(ending::a_message_with_a_timer_is_gone_for_both_everywhere);
    checks.start(pins::an_expired_message_leaves_the_list_silently);
}
