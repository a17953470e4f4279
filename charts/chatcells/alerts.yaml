# Prometheus alerting rules. Each alert has a runbook entry in docs/operations/alerts.md.
- alert: ChatcellsCellWithoutLeader
  expr: sum by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_raft_role{role="leader"} * ignoring (role) (1 - chatcells_raft_cut_off)) < 1 and max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_ranges) > 0
  for: 30s
  labels: { severity: critical }
  annotations:
    summary: "Cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} has no leader, so its users cannot send messages"
- alert: ChatcellsClusterUnavailable
  expr: min by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Available"}) < 1 unless on (cluster_namespace, cluster) chatcells_operator_cluster_reason{condition="Available",reason=~"Hibernating|Hibernated|WakingUp"}
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} is unavailable for some or all users. Check its Available condition"
- alert: ChatcellsClusterBlocked
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Blocked"}) > 0
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} needs manual intervention. Check its Blocked condition"
- alert: ChatcellsClusterDegraded
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Degraded"}) > 0
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} has unhealthy replicas. Another failure may cost a cell its quorum"
- alert: ChatcellsVolumesDeleting
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_reason{condition="Degraded",reason="VolumeDeleting"}) > 0
  labels: { severity: critical }
  annotations:
    summary: "PVCs of ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} are being deleted. Do not delete or evict their pods. Check the Degraded condition"
- alert: ChatcellsClusterFragile
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Fragile"}) > 0
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "A cell of ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} would lose quorum if one node or zone failed. Check the Fragile condition"
- alert: ChatcellsClusterStorageLow
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="StorageLow"}) > 0
  for: 2m
  labels: { severity: critical }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} has a nearly full volume, so a cell may refuse new messages. Check its StorageLow condition"
- alert: ChatcellsClusterCapacityLow
  # Without `bound_by`, so that a change of the resource does not restart the timer. A hibernated cluster keeps its last value.
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_capacity_used) >= 0.8 unless on (cluster_namespace, cluster) chatcells_operator_cluster_reason{condition="Available",reason=~"Hibernating|Hibernated|WakingUp"}
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "A cell of ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} uses 80% or more of its capacity. Check status.capacity, and add a cell if it needs one"
- alert: ChatcellsClusterTokenWarning
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="TokenWarning"}) > 0
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} cannot verify tokens, or accepts those of other applications. Check its TokenWarning condition"
- alert: ChatcellsReplicaNotServing
  expr: sum by (namespace, pod) (chatcells_raft_role{role=~"leader|follower"}) < 1
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "Replica {{ $labels.pod }} is neither leader nor follower. Another failure may cost its cell the quorum"
- alert: ChatcellsReplicaCutOff
  expr: max by (namespace, pod) (chatcells_raft_cut_off) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "Replica {{ $labels.pod }} cannot reach a leader or a quorum. Its peers are down or the network is partitioned"
- alert: ChatcellsFollowerLags
  expr: chatcells_raft_follower_lag_entries > 100000
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "Follower {{ $labels.replica }} is more than 100,000 log entries behind its leader"
- alert: ChatcellsCheckpointsLate
  expr: chatcells_raft_committed_index - chatcells_raft_applied_index > 1000 and chatcells_raft_last_log_index - chatcells_raft_applied_index > 1000
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "Replica {{ $labels.pod }} is slow to apply committed entries. Its disk may be too slow for the write load"
- alert: ChatcellsVolumeFillsUp
  expr: chatcells_volume_used_bytes / chatcells_volume_size_bytes > 0.85
  for: 10m
  labels: { severity: critical }
  annotations:
    summary: "The volume of {{ $labels.pod }} is over 85% full. The cell stops when a majority of its volumes are full"
- alert: ChatcellsBacklogBetweenCells
  expr: sum by (namespace, chatcells_dev_cluster, cell) (chatcells_courier_waiting) > 10000 or max by (namespace, chatcells_dev_cluster, cell) (chatcells_courier_stalled_seconds) > 60
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "Cross-cell deliveries to cell {{ $labels.cell }} are backlogged or stalled"
- alert: ChatcellsCopyDiffers
  expr: sum by (namespace, pod) (increase(chatcells_range_copies_differ_total[1h])) > 0
  labels: { severity: critical }
  annotations:
    summary: "A range move to or from {{ $labels.pod }} failed verification and was aborted. No data was lost; suspect a disk or a bug"
- alert: ChatcellsCommandsRefused
  expr: sum by (namespace, chatcells_dev_cluster) (rate(chatcells_commands_total{outcome="unavailable"}[2m])) > 0.1
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "Cluster {{ $labels.chatcells_dev_cluster }} keeps rejecting client commands as unavailable"
- alert: ChatcellsRangeFrozen
  expr: min by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_ranges_frozen) > 0
  for: 2m
  labels: { severity: critical }
  annotations:
    summary: "A range cutover from cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} is stuck, so users in that range cannot send messages"
- alert: ChatcellsMovesFail
  expr: sum by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (increase(chatcells_moves_given_up_total[1h])) > 5
  labels: { severity: warning }
  annotations:
    summary: "Range moves out of cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} keep failing. Check the log of the cell's leader"
- alert: ChatcellsRangeContested
  expr: max by (namespace, pod) (chatcells_ranges_contested) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "Replica {{ $labels.pod }} serves a range that another cell owns at a later epoch"
- alert: ChatcellsClockOff
  expr: max by (namespace, pod) (chatcells_clock_offset_seconds) > 5
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "The clock of {{ $labels.pod }} is over 5 seconds off from its cell. A second wrong clock can cause permanent damage"
- alert: ChatcellsLogTimeAhead
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_log_time_ahead_seconds) > 300
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "Log time in cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} is in the future. Messages get wrong timestamps and are deleted early"
- alert: ChatcellsSendsSlow
  expr: histogram_quantile(0.99, sum by (namespace, chatcells_dev_cluster, le) (rate(chatcells_commit_seconds_bucket[5m]))) > 0.5
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "The p99 commit latency of cluster {{ $labels.chatcells_dev_cluster }} is above 500 ms"
- alert: ChatcellsClientsTurnedAway
  expr: sum by (namespace, chatcells_dev_cluster, reason) (rate(chatcells_connections_shed_total{reason!~"gone|bad_request"}[5m])) > 5
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "Cluster {{ $labels.chatcells_dev_cluster }} is rejecting client connections (reason: {{ $labels.reason }})"
- alert: ChatcellsTokenKeysMissing
  expr: max by (namespace, pod) (chatcells_token_keys_missing) > 0
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "Replica {{ $labels.pod }} has no keys to verify tokens with, so it rejects new sign-ins"
- alert: ChatcellsCertificateExpires
  # Certificates are usually renewed with a third of their lifetime left, and some last only days, so the threshold is relative.
  expr: count by (namespace, chatcells_dev_cluster) (chatcells_certificate_end_time_seconds - time() < clamp_max((chatcells_certificate_end_time_seconds - chatcells_certificate_start_time_seconds) / 6, 14 * 86400))
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "The gateway TLS certificate of cluster {{ $labels.chatcells_dev_cluster }} expires soon or has expired. Renew it"
- alert: ChatcellsPeerCertificateExpires
  # The operator renews with 60 days left, and cert-manager by default with 30.
  expr: min by (namespace, chatcells_dev_cluster) (chatcells_peer_certificate_end_time_seconds - time()) < 21 * 86400
  for: 10m
  labels: { severity: critical }
  annotations:
    summary: "The mutual TLS certificate of cluster {{ $labels.chatcells_dev_cluster }} expires within three weeks, and its replicas then cannot connect. Check the operator and the MutualTls condition"
- alert: ChatcellsMutualTlsIncomplete
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="MutualTls"}) == 0 unless on (cluster_namespace, cluster) chatcells_operator_cluster_reason{condition="Available",reason=~"Hibernating|Hibernated|WakingUp"}
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "ChatCluster {{ $labels.cluster_namespace }}/{{ $labels.cluster }} accepts plain text between replicas, or cannot use its certificate Secret. Check its MutualTls condition"
- alert: ChatcellsStateDamaged
  expr: max by (namespace, pod) (chatcells_state_damaged) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "The state file of {{ $labels.pod }} is corrupt, and its cell has too few healthy voters to rebuild it"
- alert: ChatcellsPushesFail
  expr: sum by (namespace, chatcells_dev_cluster, provider) (rate(chatcells_pushes_total{outcome=~"refused|later"}[10m])) / sum by (namespace, chatcells_dev_cluster, provider) (rate(chatcells_pushes_total[10m])) > 0.5 and sum by (namespace, chatcells_dev_cluster, provider) (increase(chatcells_pushes_total{outcome=~"refused|later"}[10m])) > 50
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "Most push notifications from cluster {{ $labels.chatcells_dev_cluster }} to {{ $labels.provider }} are failing"
- alert: ChatcellsSubscriptionBacklogOld
  expr: max by (namespace, chatcells_dev_cluster, subscription) (chatcells_subscription_backlog_age_seconds) > 600
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "Subscription {{ $labels.subscription }} of cluster {{ $labels.chatcells_dev_cluster }} has events that have waited for over 10 minutes. Check its receiver"
- alert: ChatcellsHookFails
  expr: sum by (namespace, chatcells_dev_cluster) (rate(chatcells_hook_calls_total{outcome=~"failure|overflow"}[5m])) / sum by (namespace, chatcells_dev_cluster) (rate(chatcells_hook_calls_total[5m])) > 0.05 and sum by (namespace, chatcells_dev_cluster) (increase(chatcells_hook_calls_total{outcome=~"failure|overflow"}[5m])) > 5
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "Over 5% of the calls to the before-send hook of cluster {{ $labels.chatcells_dev_cluster }} fail, so messages are refused or pass unchecked"
- alert: ChatcellsBackupLags
  # The longest backup interval is 300 s.
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_backup_lag_seconds) > 310
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "The backup of cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} is over 5 minutes behind. Check the BackedUp condition"
- alert: ChatcellsBackupBaseOld
  # A leader writes a base every day.
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_backup_base_age_seconds) > 2 * 86400
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "Cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} has stored no base backup for two days. Check the BackedUp condition"
- alert: ChatcellsColdStorageFails
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_cold_failing) > 0
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "Cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} cannot read or write sealed history. Check the ColdStorageHealthy condition"
- alert: ChatcellsSegmentsDegraded
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_cold_segments_degraded) > 0
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "Segments of cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} have lacked a piece for 30 minutes"
- alert: ChatcellsWipeOverdue
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_unwiped_seconds) > 7 * 86400
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "Deleted data has been on a volume of cell {{ $labels.chatcells_dev_cell }} of cluster {{ $labels.chatcells_dev_cluster }} for more than seven days. Check the Wiped condition"
- alert: ChatcellsOperatorIdle
  expr: sum by (namespace) (chatcells_operator_leads) < 1 or absent(chatcells_operator_leads)
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "No operator pod holds the leader lease. Chat traffic continues, but clusters are not reconciled"
- alert: ChatcellsOperatorFails
  expr: sum by (namespace) (rate(chatcells_operator_reconciliations_total{outcome="Failed"}[10m])) > 0.05
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "Reconciliation keeps failing. Check the ChatCluster conditions and the operator's log"
