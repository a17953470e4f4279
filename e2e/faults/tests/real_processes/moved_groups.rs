//! A small and a large group receive messages while the groups and their members move back and forth between cells.

use std::cell::Cell;

use e2e_kit::{LocalCluster, Options};
use e2e_load::modes::group;

/// Group sizes, including the sender. Members of the small group receive the messages, and members of the large group
/// receive heads.
const MEMBERS: [u32; 2] = [40, 300];

const QUARTERS: [&str; 4] = [
    "0-4000000000000000",
    "4000000000000000-8000000000000000",
    "8000000000000000-c000000000000000",
    "c000000000000000-10000000000000000",
];

/// Each swap but the first moves every group and every user to the other cell.
const SWAPS_MIN: u32 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn members_receive_every_message_once_and_in_order_while_ranges_move() -> anyhow::Result<()> {
    let mut cluster =
        LocalCluster::start(Options { replicas: 1, is_balance_manual: true, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let target = cluster.target().await?;
    let (swaps, is_written) = (Cell::new(0), Cell::new(false));

    let write = async {
        for round in (0..).take_while(|_| swaps.get() < SWAPS_MIN) {
            let run = async |members| {
                let (target, run) = (target.clone(), format!("r{round}x{members}"));
                let config =
                    group::Config { target, run, members, rate_per_s: 20.0, seconds: 6.0, answer_limit_ms: 20_000 };
                Box::pin(group::run(&config)).await
            };
            let (small, large) = tokio::try_join!(run(MEMBERS[0]), run(MEMBERS[1]))?;
            for report in [small, large] {
                println!("{report}");
                assert!(report.messages > 0 && report.violations.is_empty(), "{report}");
            }
        }
        is_written.set(true);
        anyhow::Ok(())
    };
    let shuffle = async {
        for [one, other] in [["c1", "c0"], ["c0", "c1"]].into_iter().cycle().take_while(|_| !is_written.get()) {
            // Moves quarters, because the planner would move ranges to a cell that is left empty.
            for (range, to) in QUARTERS.into_iter().zip([one, other, one, other]) {
                cluster.move_range(range, to).await?;
            }
            swaps.set(swaps.get() + 1);
        }
        anyhow::Ok(())
    };
    tokio::try_join!(write, shuffle)?;
    cluster.finish().await
}
