//! Protocol checks on a real cluster of three replicas. The checks without faults run first and concurrently, followed
//! by those that kill processes.

mod api_access;

mod api_conversations;
mod api_events;
mod api_import;
mod api_search;
mod api_stored;
mod api_users;
mod attachments;
mod clearing;
mod cold_storage;
mod counting;
mod devices;
mod expiry;
mod failover;
mod flow;
mod frames;
mod group_admin;
mod groups;
mod handshake;
mod history;
mod inline;
mod lists;
mod message_changes;
mod moderation;
mod overload;
mod pins;
mod presence;
mod pushes;
mod rate_limits;
mod receipts;

mod searching;
mod sending;
mod tls_and_keys;
mod user_admin;
mod user_settings;
mod views;

use std::time::Duration;

use e2e_conformance::checks::run_alone;
use e2e_conformance::{Checks, Fixture, TransportKind};
use e2e_kit::{LocalCluster, Options};

#[tokio::test(flavor = "multi_thread")]
async fn the_protocol_holds() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let fixture = Fixture::of(&mut cluster).await?;

    let mut checks = Checks::new(&fixture);
    checks.start(handshake::tokens_are_validated);
    checks.start(handshake::a_resume_token_is_valid_at_every_gateway_and_for_its_device_only);
    checks.start(handshake::a_cursor_resumes_or_is_refused_with_a_reason);
    checks.start(handshake::a_first_session_receives_a_snapshot);
    checks.start(handshake::the_client_port_serves_only_its_own_paths);
    checks.start(frames::a_body_is_kept_byte_for_byte);
    checks.start(frames::invalid_bodies_are_refused);
    checks.start(frames::broken_frames_close_a_connection_with_their_code);
    checks.start(frames::malformed_frames_are_answered_and_the_tenth_in_a_row_closes);
    checks.start(sending::more_than_the_limit_in_flight_is_refused_and_the_rest_keeps_its_order);
    start_common(&mut checks);
    start_persistent(&mut checks);
    checks.start(receipts::every_sender_is_notified_however_much_is_acked_at_once);
    checks.start(flow::a_window_is_512_events_and_acks_open_it);
    checks.start(flow::a_window_is_a_mebibyte);
    checks.start(flow::the_window_holds_during_replay);
    checks.start(devices::the_later_hello_of_a_device_wins);
    checks.start(devices::thirty_three_devices_are_served);
    checks.start(pins::a_conversation_has_at_most_fifty_pins);
    checks.start(counting::only_visible_messages_count_as_unread);
    checks.start(inline::only_a_connection_that_asks_gets_messages_with_the_head);
    checks.assert_all_pass().await;

    run_alone(failover::the_client_of_a_killed_gateway_resumes_at_another(&mut cluster, &fixture)).await?;
    run_alone(failover::clients_of_other_gateways_miss_nothing_when_the_leader_is_killed(&mut cluster, &fixture))
        .await?;
    run_alone(failover::a_replaced_connection_stays_replaced_after_a_failover(&mut cluster, &fixture)).await?;
    run_alone(failover::without_a_quorum_nothing_is_acknowledged_and_status_reports_it(&mut cluster, &fixture)).await?;
    run_alone(failover::acknowledged_messages_survive_a_kill_of_all_replicas(&mut cluster, &fixture)).await?;
    run_alone(failover::a_goaway_precedes_a_planned_shutdown(cluster, &fixture)).await
}

/// Runs the checks that also apply without a WebSocket, on one cluster per transport in turn.
#[tokio::test(flavor = "multi_thread")]
async fn it_holds_over_http() -> anyhow::Result<()> {
    for transport in [TransportKind::Stream, TransportKind::Polls] {
        let mut cluster = LocalCluster::of_three().await?;
        let fixture = Fixture { transport, ..Fixture::of(&mut cluster).await? };
        let mut checks = Checks::new(&fixture);
        start_common(&mut checks);
        if transport == TransportKind::Stream {
            start_persistent(&mut checks);
        }
        checks.assert_all_pass().await;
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
    let mut checks = Checks::new(&Fixture { pause, ..Fixture::of(&mut cluster).await? });
    start_common(&mut checks);
    start_persistent(&mut checks);
    checks.start(receipts::an_ack_counts_though_its_device_leaves_at_once);
    checks.start(flow::small_messages_that_were_deleted_fill_no_window);
    checks.start(inline::only_a_connection_that_asks_gets_messages_with_the_head);
    let mut moves = 0;
    tokio::select! {
        () = checks.assert_all_pass() => {}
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
    let fixture = Fixture::of(&mut cluster).await?;
    let mut checks = Checks::new(&fixture);
    checks.start(user_settings::settings_reach_the_users_home_cell);
    checks.start(user_settings::a_new_conversation_accepts_settings_immediately);
    checks.assert_all_pass().await;
    cluster.finish().await
}

/// Starts the checks that apply to every transport.
fn start_common(checks: &mut Checks) {
    checks.start(counting::an_emoji_is_one_reaction_in_both_spellings);
    checks.start(counting::a_blocked_user_cannot_add_the_blocker_to_a_group);
    checks.start(sending::every_device_gets_the_conversation_and_then_the_message);
    checks.start(sending::a_retry_gets_the_original_response);
    checks.start(sending::a_mid_is_scoped_to_sender_and_conversation);
    checks.start(sending::a_message_waits_for_the_one_it_comes_after);
    checks.start(sending::a_refused_send_blocks_no_other_send);
    checks.start(sending::a_chat_with_oneself_has_one_member);
    checks.start(sending::a_non_member_cannot_find_a_conversation);
    checks.start(history::pages_go_in_every_direction);
    checks.start(history::a_page_of_large_messages_ends_early);
    checks.start(lists::conversations_are_listed_by_activity);
    checks.start(groups::a_group_is_created_once);
    checks.start(groups::all_members_see_one_order);
    checks.start(groups::membership_changes_are_ordered_with_messages);
    checks.start(groups::a_role_determines_what_a_member_may_do);
    checks.start(groups::ownership_is_transferred_when_the_owner_leaves);
    checks.start(groups::a_group_chooses_what_new_members_see);
    checks.start(groups::receipts_of_a_group_are_a_page_and_no_events);
    checks.start(groups::members_of_a_large_group_receive_heads_and_fetch_messages);
    checks.start(groups::a_non_member_cannot_find_a_group);
    checks.start(message_changes::an_edit_reaches_every_device_and_a_late_repeat_undoes_nothing);
    checks.start(message_changes::a_reaction_counts_once_until_it_is_removed);
    checks.start(message_changes::a_reply_references_its_parent_message);
    checks.start(user_settings::a_blocked_user_cannot_write_and_is_not_notified);
    checks.start(user_settings::a_user_who_never_wrote_can_be_blocked);
    checks.start(user_settings::a_conversation_is_muted_and_archived_for_one_user);
    checks.start(handshake::a_new_cluster_announces_all_features);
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
fn start_persistent(checks: &mut Checks) {
    checks.start(message_changes::a_deleted_body_is_never_shown_again);
    checks.start(groups::a_former_member_is_not_shown_messages_deleted_later);
    checks.start(presence::a_watcher_is_notified_when_a_user_comes_online);
    checks.start(presence::users_control_who_sees_their_presence);
    checks.start(presence::typing_reaches_the_other_members_and_is_not_stored);
    checks.start(receipts::the_read_watermark_only_rises_and_both_sides_are_notified);
    checks.start(receipts::a_send_raises_the_senders_read_watermark_without_an_event);
    checks.start(receipts::an_acked_message_counts_as_delivered);
    checks.start(user_settings::a_hidden_message_is_hidden_on_every_device);
    checks.start(expiry::a_message_with_a_timer_expires_on_all_devices_of_both_users);
    checks.start(pins::an_expired_message_leaves_the_list_silently);
}
