//! Each alert of the chart fires on its condition with the expected summary, and none fires for a healthy cluster.
//! `promtool` evaluates the rules.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::tree;

/// The evaluation time, which is after the longest `for`.
const AT: &str = "40m";

/// The labels of the pod and the cell in the tests.
const CELL: &str = r#"namespace="chat",pod="demo-c0-0",chatcells_dev_cluster="demo",chatcells_dev_cell="c0""#;
const CLUSTER: &str = r#"cluster_namespace="chat",cluster="demo""#;

struct Case {
    alert: &'static str,
    /// Series, each with its values from the beginning on, one every 15 s.
    series: Vec<(String, &'static str)>,
    labels: Value,
    summary: &'static str,
}

fn reason(condition: &str, reason: &str) -> String {
    format!(r#"chatcells_operator_cluster_reason{{{CLUSTER},condition="{condition}",reason="{reason}"}}"#)
}

fn capacity(bound_by: &str) -> String {
    format!(r#"chatcells_operator_cluster_capacity_used{{{CLUSTER},bound_by="{bound_by}"}}"#)
}

fn cases() -> Vec<Case> {
    let cell = |name: &str, more: &str| format!("{name}{{{CELL}{more}}}");
    let condition = |name: &str| format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="{name}"}}"#);
    let cell_labels = json!({ "namespace": "chat", "chatcells_dev_cluster": "demo", "chatcells_dev_cell": "c0" });
    let cluster_labels = json!({ "namespace": "chat", "chatcells_dev_cluster": "demo" });
    let object_labels = json!({ "cluster_namespace": "chat", "cluster": "demo" });
    let pod_labels = json!({ "namespace": "chat", "pod": "demo-c0-0" });
    let merged = |labels: &Value, more: Value| {
        let mut labels = labels.clone();
        labels.as_object_mut().expect("labels").extend(more.as_object().expect("labels").clone());
        labels
    };
    let (critical, warning) = (json!({ "severity": "critical" }), json!({ "severity": "warning" }));
    let without_leader = |leads, is_cut_off| Case {
        alert: "ChatcellsCellWithoutLeader",
        series: vec![
            (cell("chatcells_raft_role", r#",role="leader""#), leads),
            (cell("chatcells_raft_cut_off", ""), is_cut_off),
            (cell("chatcells_ranges", ""), "1x200"),
        ],
        labels: merged(&cell_labels, critical.clone()),
        summary: "Cell c0 of cluster demo has no leader, so its users cannot send messages",
    };
    vec![
        without_leader("0x200", "0x200"),
        // A leader that has lost its followers never learns that it is no longer the leader.
        without_leader("1x200", "1x200"),
        Case {
            alert: "ChatcellsClusterUnavailable",
            series: vec![(condition("Available"), "0x200"), (reason("Available", "NoLeader"), "1x200")],
            labels: merged(&object_labels, critical.clone()),
            summary: "ChatCluster chat/demo is unavailable for some or all users. Check its Available condition",
        },
        Case {
            alert: "ChatcellsClusterBlocked",
            series: vec![(condition("Blocked"), "1x200")],
            labels: merged(&object_labels, warning.clone()),
            summary: "ChatCluster chat/demo needs manual intervention. Check its Blocked condition",
        },
        Case {
            alert: "ChatcellsClusterDegraded",
            series: vec![(condition("Degraded"), "1x200")],
            labels: merged(&object_labels, warning.clone()),
            summary: "ChatCluster chat/demo has unhealthy replicas. Another failure may cost a cell its quorum",
        },
        Case {
            alert: "ChatcellsVolumesDeleting",
            // For one scrape.
            series: vec![(reason("Degraded", "VolumeDeleting"), "_x160 1")],
            labels: merged(&object_labels, critical.clone()),
            summary: "PVCs of ChatCluster chat/demo are being deleted. Do not delete or evict their pods. Check the Degraded condition",
        },
        Case {
            alert: "ChatcellsClusterFragile",
            series: vec![(condition("Fragile"), "1x200")],
            labels: merged(&object_labels, warning.clone()),
            summary: "A cell of ChatCluster chat/demo would lose quorum if one node or zone failed. Check the Fragile condition",
        },
        Case {
            alert: "ChatcellsClusterStorageLow",
            series: vec![(condition("StorageLow"), "1x200")],
            labels: merged(&object_labels, critical.clone()),
            summary: "ChatCluster chat/demo has a nearly full volume, so a cell may refuse new messages. Check its StorageLow condition",
        },
        Case {
            alert: "ChatcellsClusterCapacityLow",
            // The resource changes five minutes before the evaluation.
            series: vec![(capacity("messages"), "0.8x139 stale"), (capacity("disk"), "_x140 0.8x60")],
            labels: merged(&object_labels, warning.clone()),
            summary: "A cell of ChatCluster chat/demo uses 80% or more of its capacity. Check status.capacity, and add a cell if it needs one",
        },
        Case {
            alert: "ChatcellsClusterTokenWarning",
            series: vec![(condition("TokenWarning"), "1x200")],
            labels: merged(&object_labels, warning.clone()),
            summary: "ChatCluster chat/demo cannot verify tokens, or accepts those of other applications. Check its TokenWarning condition",
        },
        Case {
            alert: "ChatcellsReplicaNotServing",
            series: vec![(cell("chatcells_raft_role", r#",role="follower""#), "0x200")],
            labels: merged(&pod_labels, warning.clone()),
            summary: "Replica demo-c0-0 is neither leader nor follower. Another failure may cost its cell the quorum",
        },
        Case {
            alert: "ChatcellsReplicaCutOff",
            series: vec![(cell("chatcells_raft_cut_off", ""), "1x200")],
            labels: merged(&pod_labels, critical.clone()),
            summary: "Replica demo-c0-0 cannot reach a leader or a quorum. Its peers are down or the network is partitioned",
        },
        Case {
            alert: "ChatcellsFollowerLags",
            series: vec![(r#"chatcells_raft_follower_lag_entries{replica="c0-1"}"#.to_owned(), "200000x200")],
            labels: merged(&json!({ "replica": "c0-1" }), warning.clone()),
            summary: "Follower c0-1 is more than 100,000 log entries behind its leader",
        },
        Case {
            alert: "ChatcellsCheckpointsLate",
            series: vec![
                (cell("chatcells_raft_committed_index", ""), "0+1000x200"),
                (cell("chatcells_raft_last_log_index", ""), "0+1000x200"),
                (cell("chatcells_raft_applied_index", ""), "0+900x200"),
            ],
            labels: merged(&merged(&cell_labels, pod_labels.clone()), warning.clone()),
            summary: "Replica demo-c0-0 is slow to apply committed entries. Its disk may be too slow for the write load",
        },
        Case {
            alert: "ChatcellsVolumeFillsUp",
            series: vec![
                (cell("chatcells_volume_used_bytes", ""), "90x200"),
                (cell("chatcells_volume_size_bytes", ""), "100x200"),
            ],
            labels: merged(&merged(&cell_labels, pod_labels.clone()), json!({ "severity": "critical" })),
            summary: "The volume of demo-c0-0 is over 85% full. The cell stops when a majority of its volumes are full",
        },
        Case {
            alert: "ChatcellsBacklogBetweenCells",
            series: vec![(cell("chatcells_courier_waiting", r#",cell="c1""#), "20000x200")],
            labels: merged(&merged(&cluster_labels, json!({ "cell": "c1" })), warning.clone()),
            summary: "Cross-cell deliveries to cell c1 are backlogged or stalled",
        },
        Case {
            alert: "ChatcellsCopyDiffers",
            series: vec![(cell("chatcells_range_copies_differ_total", ""), "0x100 1x100")],
            labels: merged(&pod_labels, json!({ "severity": "critical" })),
            summary: "A range move to or from demo-c0-0 failed verification and was aborted. No data was lost; suspect a disk or a bug",
        },
        Case {
            alert: "ChatcellsCommandsRefused",
            series: vec![(cell("chatcells_commands_total", r#",command="send",outcome="unavailable""#), "0+15x200")],
            labels: merged(&cluster_labels, json!({ "severity": "critical" })),
            summary: "Cluster demo keeps rejecting client commands as unavailable",
        },
        Case {
            alert: "ChatcellsRangeFrozen",
            series: vec![(cell("chatcells_ranges_frozen", ""), "1x200")],
            labels: merged(&cell_labels, json!({ "severity": "critical" })),
            summary: "A range cutover from cell c0 of cluster demo is stuck, so users in that range cannot send messages",
        },
        Case {
            alert: "ChatcellsMovesFail",
            series: vec![(cell("chatcells_moves_given_up_total", ""), "0+0.25x200")],
            labels: merged(&cell_labels, warning.clone()),
            summary: "Range moves out of cell c0 of cluster demo keep failing. Check the log of the cell's leader",
        },
        Case {
            alert: "ChatcellsRangeContested",
            series: vec![(cell("chatcells_ranges_contested", ""), "1x200")],
            labels: merged(&pod_labels, json!({ "severity": "critical" })),
            summary: "Replica demo-c0-0 serves a range that another cell owns at a later epoch",
        },
        Case {
            alert: "ChatcellsClockOff",
            series: vec![(cell("chatcells_clock_offset_seconds", ""), "60x200")],
            labels: merged(&pod_labels, warning.clone()),
            summary: "The clock of demo-c0-0 is over 5 seconds off from its cell. A second wrong clock can cause permanent damage",
        },
        Case {
            alert: "ChatcellsLogTimeAhead",
            series: vec![(cell("chatcells_log_time_ahead_seconds", ""), "86400x200")],
            labels: merged(&cell_labels, json!({ "severity": "critical" })),
            summary: "Log time in cell c0 of cluster demo is in the future. Messages get wrong timestamps and are deleted early",
        },
        Case {
            alert: "ChatcellsSendsSlow",
            series: vec![
                (cell("chatcells_commit_seconds_bucket", r#",le="0.5""#), "0x200"),
                (cell("chatcells_commit_seconds_bucket", r#",le="1.0""#), "0+10x200"),
                (cell("chatcells_commit_seconds_bucket", r#",le="+Inf""#), "0+10x200"),
            ],
            labels: merged(&cluster_labels, warning.clone()),
            summary: "The p99 commit latency of cluster demo is above 500 ms",
        },
        Case {
            alert: "ChatcellsClientsTurnedAway",
            series: vec![(cell("chatcells_connections_shed_total", r#",reason="connections_max""#), "0+150x200")],
            labels: merged(&merged(&cluster_labels, json!({ "reason": "connections_max" })), warning.clone()),
            summary: "Cluster demo is rejecting client connections (reason: connections_max)",
        },
        Case {
            alert: "ChatcellsTokenKeysMissing",
            series: vec![(cell("chatcells_token_keys_missing", ""), "1x200")],
            labels: merged(&pod_labels, critical.clone()),
            summary: "Replica demo-c0-0 has no keys to verify tokens with, so it rejects new sign-ins",
        },
        Case {
            alert: "ChatcellsCertificateExpires",
            // Time starts at 0, so twelve of ninety days are left.
            series: vec![
                (cell("chatcells_certificate_start_time_seconds", ""), "-6700000x200"),
                (cell("chatcells_certificate_end_time_seconds", ""), "1000000x200"),
            ],
            labels: merged(&cluster_labels, warning.clone()),
            summary: "The gateway TLS certificate of cluster demo expires soon or has expired. Renew it",
        },
        Case {
            alert: "ChatcellsPeerCertificateExpires",
            series: vec![(cell("chatcells_peer_certificate_end_time_seconds", ""), "1700000x200")],
            labels: merged(&cluster_labels, critical.clone()),
            summary: "The mutual TLS certificate of cluster demo expires within three weeks, and its replicas then cannot connect. Check the operator and the MutualTls condition",
        },
        Case {
            alert: "ChatcellsMutualTlsIncomplete",
            series: vec![(condition("MutualTls"), "0x200")],
            labels: merged(&object_labels, warning.clone()),
            summary: "ChatCluster chat/demo accepts plain text between replicas, or cannot use its certificate Secret. Check its MutualTls condition",
        },
        Case {
            alert: "ChatcellsStateDamaged",
            series: vec![(cell("chatcells_state_damaged", ""), "1x200")],
            labels: merged(&pod_labels, critical.clone()),
            summary: "The state file of demo-c0-0 is corrupt, and its cell has too few healthy voters to rebuild it",
        },
        Case {
            alert: "ChatcellsPushesFail",
            series: vec![
                (cell("chatcells_pushes_total", r#",provider="fcm",outcome="refused""#), "0+3x200"),
                (cell("chatcells_pushes_total", r#",provider="fcm",outcome="delivered""#), "0+1x200"),
                (cell("chatcells_pushes_total", r#",provider="apns",outcome="later""#), "0+1x200"),
                (cell("chatcells_pushes_total", r#",provider="apns",outcome="delivered""#), "0+90x200"),
            ],
            labels: merged(&merged(&cluster_labels, json!({ "provider": "fcm" })), warning.clone()),
            summary: "Most push notifications from cluster demo to fcm are failing",
        },
        Case {
            alert: "ChatcellsSubscriptionBacklogOld",
            series: vec![
                (cell("chatcells_subscription_backlog_age_seconds", r#",subscription="crm""#), "0+15x200"),
                (cell("chatcells_subscription_backlog_age_seconds", r#",subscription="audit""#), "300x200"),
            ],
            labels: merged(&merged(&cluster_labels, json!({ "subscription": "crm" })), warning.clone()),
            summary: "Subscription crm of cluster demo has events that have waited for over 10 minutes. Check its receiver",
        },
        Case {
            alert: "ChatcellsHookFails",
            series: vec![
                (cell("chatcells_hook_calls_total", r#",outcome="failure""#), "0+1x200"),
                (cell("chatcells_hook_calls_total", r#",outcome="allow""#), "0+9x200"),
            ],
            labels: merged(&cluster_labels, critical.clone()),
            summary: "Over 5% of the calls to the before-send hook of cluster demo fail, so messages are refused or pass unchecked",
        },
        Case {
            alert: "ChatcellsBackupLags",
            series: vec![(cell("chatcells_backup_lag_seconds", ""), "0+15x200")],
            labels: merged(&cell_labels, critical.clone()),
            summary: "The backup of cell c0 of cluster demo is over 5 minutes behind. Check the BackedUp condition",
        },
        Case {
            alert: "ChatcellsBackupBaseOld",
            series: vec![(cell("chatcells_backup_base_age_seconds", ""), "180000+15x200")],
            labels: merged(&cell_labels, warning.clone()),
            summary: "Cell c0 of cluster demo has stored no base backup for two days. Check the BackedUp condition",
        },
        Case {
            alert: "ChatcellsColdStorageFails",
            series: vec![(cell("chatcells_cold_failing", ""), "1x200")],
            labels: merged(&cell_labels, critical.clone()),
            summary: "Cell c0 of cluster demo cannot read or write sealed history. Check the ColdStorageHealthy condition",
        },
        Case {
            alert: "ChatcellsSegmentsDegraded",
            series: vec![(cell("chatcells_cold_segments_degraded", ""), "3x200")],
            labels: merged(&cell_labels, warning.clone()),
            summary: "Segments of cell c0 of cluster demo have lacked a piece for 30 minutes",
        },
        Case {
            alert: "ChatcellsWipeOverdue",
            series: vec![(cell("chatcells_unwiped_seconds", ""), "700000x200")],
            labels: merged(&cell_labels, warning.clone()),
            summary: "Deleted data has been on a volume of cell c0 of cluster demo for more than seven days. Check the Wiped condition",
        },
        Case {
            alert: "ChatcellsOperatorIdle",
            series: vec![(r#"chatcells_operator_leads{namespace="chat"}"#.to_owned(), "0x200")],
            labels: merged(&json!({ "namespace": "chat" }), warning.clone()),
            summary: "No operator pod holds the leader lease. Chat traffic continues, but clusters are not reconciled",
        },
        Case {
            alert: "ChatcellsOperatorFails",
            series: vec![(
                r#"chatcells_operator_reconciliations_total{namespace="chat",outcome="Failed"}"#.to_owned(),
                // A failing cluster is reconciled every 11 s.
                "0+1.36x200",
            )],
            labels: merged(&json!({ "namespace": "chat" }), warning),
            summary: "Reconciliation keeps failing. Check the ChatCluster conditions and the operator's log",
        },
    ]
}

#[test]
fn each_alert_fires_on_its_condition() {
    let rules = tree::read("charts/chatcells/alerts.yaml");
    let names: Vec<&str> = rules.lines().filter_map(|line| line.strip_prefix("- alert: ")).collect();
    let cases = cases();
    let mut tested: Vec<_> = cases.iter().map(|case| case.alert).collect();
    tested.dedup();
    assert_eq!(names, tested, "each alert has a case here, in its order");
    let fires = cases.iter().map(|case| {
        let alert = json!({ "exp_labels": case.labels, "exp_annotations": { "summary": case.summary } });
        test(&case.series, &[(case.alert, json!([alert]))])
    });
    promtool("alerts", &rules, fires.collect());
}

#[test]
fn no_alert_fires_for_a_healthy_cluster() {
    let rules = tree::read("charts/chatcells/alerts.yaml");
    let new = r#"namespace="chat",pod="demo-c1-0",chatcells_dev_cluster="demo",chatcells_dev_cell="c1""#;
    let healthy = [
        // This replica has been waiting some minutes for the other initial members.
        (format!(r#"chatcells_raft_role{{{new},role="leader"}}"#), "_x150 0x50"),
        (format!("chatcells_raft_cut_off{{{new}}}"), "_x150 0x50"),
        (format!(r#"chatcells_raft_role{{{CELL},role="leader"}}"#), "1x200"),
        (format!("chatcells_ranges{{{CELL}}}"), "1x200"),
        // It is receiving a snapshot.
        (format!("chatcells_raft_committed_index{{{new}}}"), "900000x200"),
        (format!("chatcells_raft_last_log_index{{{new}}}"), "0x200"),
        (format!("chatcells_raft_applied_index{{{new}}}"), "0x200"),
        // One of a few devices is unreachable.
        (format!(r#"chatcells_pushes_total{{{CELL},provider="webpush",outcome="later"}}"#), "0+0.25x200"),
        // The hook rejects half of the messages, and rarely times out.
        (format!(r#"chatcells_hook_calls_total{{{CELL},outcome="allow"}}"#), "0+50x200"),
        (format!(r#"chatcells_hook_calls_total{{{CELL},outcome="reject"}}"#), "0+50x200"),
        (format!(r#"chatcells_hook_calls_total{{{CELL},outcome="failure"}}"#), "0+1x200"),
        // Load balancers probe whether the port is open.
        (format!(r#"chatcells_connections_shed_total{{{CELL},reason="gone"}}"#), "0+150x200"),
        // One certificate has two of six days left, and another has a month of a year.
        (format!("chatcells_certificate_start_time_seconds{{{CELL}}}"), "-345000x200"),
        (format!("chatcells_certificate_end_time_seconds{{{CELL}}}"), "173000x200"),
        (format!("chatcells_certificate_start_time_seconds{{{new}}}"), "-29000000x200"),
        (format!("chatcells_certificate_end_time_seconds{{{new}}}"), "2600000x200"),
        // The longest backup interval, and a daily base that takes hours to write.
        (format!("chatcells_backup_lag_seconds{{{CELL}}}"), "300x200"),
        (format!("chatcells_backup_base_age_seconds{{{CELL}}}"), "100000+15x200"),
        (format!("chatcells_peer_certificate_end_time_seconds{{{CELL}}}"), "2600000x200"),
        // A peak of ten minutes.
        (capacity("messages"), "0.79x120 0.95x80"),
        // An election.
        (format!("chatcells_raft_cut_off{{{CELL}}}"), "0x158 1x1 0x40"),
        (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="Available"}}"#), "1x200"),
        (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="Blocked"}}"#), "0x200"),
        (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="Degraded"}}"#), "0x200"),
        (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="Fragile"}}"#), "0x200"),
        (r#"chatcells_operator_leads{namespace="chat",pod="a"}"#.to_owned(), "1x200"),
        (r#"chatcells_operator_leads{namespace="chat",pod="b"}"#.to_owned(), "0x200"),
    ];
    let quiet: Vec<_> = cases().iter().map(|case| (case.alert, json!([]))).collect();
    promtool("quiet", &rules, vec![test(&healthy, &quiet)]);
}

#[test]
fn no_alert_fires_for_a_hibernated_cluster() {
    let quiet: Vec<_> = cases().iter().map(|case| (case.alert, json!([]))).collect();
    let tests = ["Hibernating", "Hibernated", "WakingUp"].map(|why| {
        let series = [
            (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="Available"}}"#), "0x200"),
            (format!(r#"chatcells_operator_cluster_condition{{{CLUSTER},condition="MutualTls"}}"#), "0x200"),
            (capacity("disk"), "0.9x200"),
            (reason("Available", why), "1x200"),
            (reason("Degraded", why), "1x200"),
            (r#"chatcells_operator_leads{namespace="chat"}"#.to_owned(), "1x200"),
        ];
        test(&series, &quiet)
    });
    promtool("hibernated", &tree::read("charts/chatcells/alerts.yaml"), tests.into());
}

#[test]
fn the_dashboard_queries_are_valid() {
    let dashboard: Value = serde_json::from_str(&tree::read("charts/chatcells/dashboard.json")).expect("it is JSON");
    let panels = dashboard["panels"].as_array().expect("it has panels");
    let panels = panels.iter().filter(|panel| panel["type"] != "row");
    let queries = panels.flat_map(|panel| panel["targets"].as_array().expect("a panel asks for something"));
    let rules: Vec<_> =
        (0..).zip(queries).map(|(n, query)| json!({ "record": format!("panel:{n}"), "expr": query["expr"] })).collect();
    assert!(rules.len() > 10, "{rules:?}");
    // One rule a line, as in a list.
    let rules: String = rules.iter().map(|rule| format!("- {rule}\n")).collect();
    promtool("dashboard", &rules, vec![test(&[], &[])]);
}

fn test(series: &[(String, &str)], expected: &[(&str, Value)]) -> Value {
    let series: Vec<_> = series.iter().map(|(series, values)| json!({ "series": series, "values": values })).collect();
    let expected: Vec<_> = expected
        .iter()
        .map(|(name, alerts)| json!({ "eval_time": AT, "alertname": name, "exp_alerts": alerts }))
        .collect();
    json!({ "interval": "15s", "input_series": series, "alert_rule_test": expected })
}

fn promtool(name: &str, rules: &str, tests: Vec<Value>) {
    let folder = std::env::temp_dir().join(format!("chatcells-{name}-{}", std::process::id()));
    fs::create_dir_all(&folder).expect("there is a folder for temporary files");
    let rules: String = rules.lines().map(|line| format!("  {line}\n")).collect();
    let rules = format!("groups:\n- name: chatcells\n  rules:\n{rules}");
    fs::write(folder.join("rules.yaml"), rules).expect("a file can be written");
    // JSON is YAML.
    let tests = json!({ "rule_files": ["rules.yaml"], "evaluation_interval": "15s", "tests": tests });
    fs::write(folder.join("tests.yaml"), tests.to_string()).expect("a file can be written");
    let run = Command::new("promtool").args(["test", "rules"]).arg(folder.join("tests.yaml")).output();
    let run = run.expect("promtool is there: `./test` installs it with Debian's package prometheus");
    fs::remove_dir_all(&folder).expect("a folder can be removed");
    let output = [run.stdout, run.stderr].concat();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&output));
}
