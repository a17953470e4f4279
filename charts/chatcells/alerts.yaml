# What somebody on call must know, each with a line in docs/kubernetes.md.
- alert: ChatcellsCellWithoutLeader
  expr: sum by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_raft_role{role="leader"} * ignoring (role) (1 - chatcells_raft_cut_off)) < 1 and max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_ranges) > 0
  for: 30s
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.chatcells_dev_cell }} of {{ $labels.chatcells_dev_cluster }} has no leader: its users cannot send"
- alert: ChatcellsClusterUnavailable
  expr: min by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Available"}) < 1
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "not everybody in {{ $labels.cluster }} ({{ $labels.cluster_namespace }}) is served: its conditions say why"
- alert: ChatcellsClusterBlocked
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Blocked"}) > 0
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.cluster }} ({{ $labels.cluster_namespace }}) waits for somebody: its condition Blocked says for what"
- alert: ChatcellsClusterDegraded
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Degraded"}) > 0
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.cluster }} ({{ $labels.cluster_namespace }}) lacks replicas: another loss may stop a cell"
- alert: ChatcellsClusterFragile
  expr: max by (cluster_namespace, cluster) (chatcells_operator_cluster_condition{condition="Fragile"}) > 0
  for: 30m
  labels: { severity: warning }
  annotations:
    summary: "a cell of {{ $labels.cluster }} ({{ $labels.cluster_namespace }}) would stop with one node or zone: its condition Fragile says which"
- alert: ChatcellsReplicaNotServing
  expr: sum by (namespace, pod) (chatcells_raft_role{role=~"leader|follower"}) < 1
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.pod }} has not joined its cell: another loss may stop it"
- alert: ChatcellsReplicaCutOff
  expr: max by (namespace, pod) (chatcells_raft_cut_off) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.pod }} hears no leader or no majority of its cell: the others are down, or the network is cut"
- alert: ChatcellsFollowerLags
  expr: chatcells_raft_follower_lag_entries > 100000
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.replica }} does not keep up with its leader"
- alert: ChatcellsCheckpointsLate
  expr: chatcells_raft_committed_index - chatcells_raft_applied_index > 1000 and chatcells_raft_last_log_index - chatcells_raft_applied_index > 1000
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "the disk of {{ $labels.pod }} is too slow for what is written"
- alert: ChatcellsVolumeFillsUp
  expr: chatcells_volume_used_bytes / chatcells_volume_size_bytes > 0.85
  for: 10m
  labels: { severity: critical }
  annotations:
    summary: "the volume of {{ $labels.pod }} is nearly full and does not grow: its cell stops when most of its volumes are full"
- alert: ChatcellsBacklogBetweenCells
  expr: sum by (namespace, chatcells_dev_cluster, cell) (chatcells_courier_waiting) > 10000 or max by (namespace, chatcells_dev_cluster, cell) (chatcells_courier_stalled_seconds) > 60
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.cell }} does not take what other cells have for its users"
- alert: ChatcellsCopyDiffers
  expr: sum by (namespace, pod) (increase(chatcells_range_copies_differ_total[1h])) > 0
  labels: { severity: critical }
  annotations:
    summary: "a range could not move into or out of {{ $labels.pod }}: its copy was not the same. Nothing is lost; a disk or a bug is to be found"
- alert: ChatcellsCommandsRefused
  expr: sum by (namespace, chatcells_dev_cluster) (rate(chatcells_commands_total{outcome="unavailable"}[2m])) > 0.1
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.chatcells_dev_cluster }} keeps telling clients that it is unavailable"
- alert: ChatcellsRangeFrozen
  expr: min by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_ranges_frozen) > 0
  for: 2m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.chatcells_dev_cell }} of {{ $labels.chatcells_dev_cluster }} does not hear what became of a range that it hands over: its users cannot send"
- alert: ChatcellsMovesFail
  expr: sum by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (increase(chatcells_moves_given_up_total[1h])) > 5
  labels: { severity: warning }
  annotations:
    summary: "moves out of {{ $labels.chatcells_dev_cell }} in {{ $labels.chatcells_dev_cluster }} fail again and again: its leader's log says why"
- alert: ChatcellsRangeContested
  expr: max by (namespace, pod) (chatcells_ranges_contested) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.pod }} serves a range that another cell owns by a later epoch"
- alert: ChatcellsClockOff
  expr: max by (namespace, pod) (chatcells_clock_offset_seconds) > 5
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "the clock of {{ $labels.pod }} differs from those of its cell: one more wrong clock can do lasting harm"
- alert: ChatcellsLogTimeAhead
  expr: max by (namespace, chatcells_dev_cluster, chatcells_dev_cell) (chatcells_log_time_ahead_seconds) > 300
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "the time of {{ $labels.chatcells_dev_cell }} in {{ $labels.chatcells_dev_cluster }} is in the future: messages are dated wrongly, and removed early"
- alert: ChatcellsSendsSlow
  expr: histogram_quantile(0.99, sum by (namespace, chatcells_dev_cluster, le) (rate(chatcells_commit_seconds_bucket[5m]))) > 0.5
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "one send of a hundred in {{ $labels.chatcells_dev_cluster }} takes over half a second"
- alert: ChatcellsClientsTurnedAway
  expr: sum by (namespace, chatcells_dev_cluster, reason) (rate(chatcells_connections_shed_total{reason!~"gone|bad_request"}[5m])) > 5
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.chatcells_dev_cluster }} turns clients away: {{ $labels.reason }}"
- alert: ChatcellsTokenKeysMissing
  expr: max by (namespace, pod) (chatcells_token_keys_missing) > 0
  for: 5m
  labels: { severity: critical }
  annotations:
    summary: "{{ $labels.pod }} has no keys to verify tokens with: nobody can sign in there"
- alert: ChatcellsCertificateExpires
  # Certificates are mostly renewed when a third of their time is left, and some last only for days.
  expr: count by (namespace, chatcells_dev_cluster) (chatcells_certificate_end_time_seconds - time() < clamp_max((chatcells_certificate_end_time_seconds - chatcells_certificate_start_time_seconds) / 6, 14 * 86400))
  for: 10m
  labels: { severity: warning }
  annotations:
    summary: "the certificate that clients of {{ $labels.chatcells_dev_cluster }} get expires soon, or has expired: renew it"
- alert: ChatcellsStateDamaged
  expr: max by (namespace, pod) (chatcells_state_damaged) > 0
  for: 1m
  labels: { severity: critical }
  annotations:
    summary: "the state file of {{ $labels.pod }} is damaged, and its cell lacks voters to rebuild it"
- alert: ChatcellsPushesFail
  expr: sum by (namespace, chatcells_dev_cluster, provider) (rate(chatcells_pushes_total{outcome=~"refused|later"}[10m])) / sum by (namespace, chatcells_dev_cluster, provider) (rate(chatcells_pushes_total[10m])) > 0.5 and sum by (namespace, chatcells_dev_cluster, provider) (increase(chatcells_pushes_total{outcome=~"refused|later"}[10m])) > 50
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "{{ $labels.provider }} does not take most pushes of {{ $labels.chatcells_dev_cluster }}"
- alert: ChatcellsOperatorIdle
  expr: sum by (namespace) (chatcells_operator_leads) < 1 or absent(chatcells_operator_leads)
  for: 5m
  labels: { severity: warning }
  annotations:
    summary: "no process of the operator acts: chat goes on, and nobody repairs it"
- alert: ChatcellsOperatorFails
  expr: sum by (namespace) (rate(chatcells_operator_reconciliations_total{outcome="Failed"}[10m])) > 0.05
  for: 15m
  labels: { severity: warning }
  annotations:
    summary: "the operator fails again and again: see the conditions of the ChatClusters, and its log"
