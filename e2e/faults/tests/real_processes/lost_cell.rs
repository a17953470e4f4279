//! All volumes of a cell are lost. It is restored into the running cluster, and the other cells keep their data.

use anyhow::Context;
use cell_types::{ConversationId, GroupHistory, UserId};
use e2e_kit::ledger::{BODY_PREFIX, Message, history};
use e2e_kit::status::Status;
use e2e_kit::wait::await_condition;
use e2e_kit::{BackupStore, Chat, Expectation, HEAL_LIMIT, Ledger, LocalCluster, Options, Pid, Poller, folder};
use serde_json::{Value, json};

use crate::down_cell::{remote_partner, users};

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_is_removed_under_load_is_restored_from_pieces_on_the_others() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::with_pieces().await?;
    let (target, status, mut ledger) = (cluster.target().await?, cluster.status().await?, Ledger::default());
    let (healthy, lost) = (status.cell("c0")?, status.cell("c2")?);
    let mut chat = Chat::start_within(target.clone(), healthy.first_range()?).await?;
    ledger.round(&target).await?;
    let restored_user = Ledger::users().find(|user| lost.owns(user.placement())).context("c2 has no user")?;
    let other_user = users().find(|user| healthy.owns(user.placement())).context("c0 has no user")?;
    let [restored, other] = [Poller::new(&target, restored_user.as_str())?, Poller::new(&target, other_user.as_str())?];
    other.execute(send(other_user.as_str())).await?;
    let cursors = [restored.welcome().await?, other.welcome().await?];
    assert!(cluster.refusal("restore c2 --accept-loss").await?.contains("c2"), "it serves");
    let old_volume = tempfile::tempdir()?;
    cluster.save("c2-1", old_volume.path()).await?;
    cluster.wait_stored(&ledger).await?;

    let lose = async {
        chat.wait_acks(100, HEAL_LIMIT).await?;
        let before = cluster.status().await?;
        cluster.remove_cell("c2").map(|()| before)
    };
    let before = ledger.write_during(&target, lose).await?;
    let lags: Vec<_> = before.cells.iter().map(|cell| cell.backup.as_ref().map(|backup| backup.lag_s)).collect();
    assert!(lags.iter().all(|lag| matches!(lag, Some(0..=2))), "{lags:?}");
    assert!(cluster.run("restore c2 --dry-run").await?.contains("c2") && cluster.status().await?.restore.is_none());
    cluster.run("restore c2 --accept-loss").await?;

    ledger.check(&target, expectation_after(&before, &["c2"])).await?;
    assert_eq!(resume(&restored, &cursors[0]).await?, json!(["welcome", "epoch"]));
    assert_eq!(resume(&other, &cursors[1]).await?, json!(["live", null]));
    let after = cluster.wait_healthy(HEAL_LIMIT).await?;
    let restore = after.restore.as_ref().context("the status has no restore")?;
    assert_eq!((restore.phase.as_str(), &restore.cells[..]), ("Done", &["c2".to_owned()][..]));
    assert!(restore.restored_until["c2"] >= before.cell("c2")?.backup.clone().and_then(|backup| backup.stored_until));
    assert_eq!(pids_outside(&after, "c2"), pids_outside(&before, "c2"));
    chat.finish().await.assert_clean();

    cluster.restore("c2-1", old_volume.path()).await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    ledger.check_delivery(&target).await?;
    cluster.down().await?;
    let pieces = folder::pieces(cluster.data())?;
    assert!(!pieces.is_empty());
    for piece in pieces {
        assert!(!String::from_utf8_lossy(&std::fs::read(&piece)?).contains(BODY_PREFIX), "{}", piece.display());
    }
    cluster.forget();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_survives_the_loss_of_one_further_volume_in_each_other_cell() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::with_pieces().await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    ledger.round(&target).await?;
    cluster.wait_stored(&ledger).await?;

    cluster.wipe_together(&["c2-0", "c2-1", "c2-2", "c0-1", "c1-1", "c3-1"]).await?;
    // Meanwhile the other cells rebuild their replicas and replace their own chains. The pieces of c2 must survive
    // that.
    let is_rebuilt = |status: &Status| status.followers().count() == 6;
    cluster.wait_for("the other cells are whole", HEAL_LIMIT, |status| is_rebuilt(status).then_some(())).await?;
    cluster.run("restore c2 --accept-loss").await?;

    ledger.check(&target, |_| Expectation::Kept).await?;
    ledger.check_delivery(&target).await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.wait_code("6+3").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn two_cells_are_restored_together_and_one_of_them_a_second_time() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::of_cells(3, store.options(3)?).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    ledger.round(&target).await?;
    let mut eras = Vec::new();
    for lost in [&["c1", "c2"][..], &["c2"]] {
        let before = cluster.wait_stored(&ledger).await?;
        ledger.round(&target).await?;
        lost.iter().try_for_each(|cell| cluster.remove_cell(cell))?;
        assert!(cluster.refusal("restore c0 --accept-loss").await?.contains("c0"));
        if lost.len() > 1 {
            assert!(cluster.refusal("restore c1 --accept-loss").await?.contains("c2"), "it has no leader");
        }
        cluster.run(&format!("restore {} --accept-loss", lost.join(" "))).await?;

        ledger.check(&target, expectation_after(&before, lost)).await?;
        ledger.check_delivery(&target).await?;
        eras.extend(cluster.wait_healthy(HEAL_LIMIT).await?.restore.map(|restore| restore.era));
    }
    assert!(eras[0] < eras[1], "{eras:?}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_without_a_backup_starts_empty_and_its_users_keep_what_other_cells_have() -> anyhow::Result<()> {
    let mut cluster =
        LocalCluster::of_cells(2, Options { replicas: 1, is_balance_manual: true, ..Options::default() }).await?;
    let (target, status, mut ledger) = (cluster.target().await?, cluster.status().await?, Ledger::default());
    let (intact, lost) = (status.cell("c0")?, status.cell("c1")?);
    ledger.check_delivery(&target).await?;
    let mut spared = users().filter(|user| intact.owns(user.placement()));
    let (bob, alice) =
        spared.find_map(|user| Some((remote_partner(&user, lost, intact)?, user))).context("nobody lives so")?;
    let (client, mut events) = cluster.connect(&alice, &intact.replicas[0]).await?;
    tokio::spawn(async move { while events.next().await.is_some() {} });
    let group = loop {
        let mid = client.new_mid().await?;
        if intact.owns(ConversationId::group(&alice, mid).home()) {
            break client.make_group(mid, "trip", vec![bob.clone()], GroupHistory::All).await?;
        }
    };
    client.send(group, "to the group").await?.await?;
    Poller::new(&target, bob.as_str())?.execute(send(alice.as_str())).await?;

    cluster.wipe_together(&["c1-0"]).await?;
    assert!(cluster.refusal("restore c1 --accept-loss").await?.contains("backup"));
    cluster.run("restore c1 --accept-loss --from nothing").await?;

    let lost_count =
        ledger.check(&target, |sent| if lost.owns(sent.home) { Expectation::Lost } else { Expectation::Kept }).await?;
    assert!(lost_count > 0);
    assert!(cluster.status().await?.restore.is_some_and(|restore| !restore.empty_ranges.is_empty()));
    let exported = cluster.run(&format!("users export {bob} --out {}", cluster.data().join("bob").display())).await?;
    assert!(exported.contains("2 conversations"), "{exported}");
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn an_erasure_is_repeated_in_the_restored_cell_and_spares_newer_messages_of_that_user_id() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::of_cells(2, store.options(1)?).await?;
    let (target, status, mut ledger) = (cluster.target().await?, cluster.status().await?, Ledger::default());
    let (healthy, lost) = (status.cell("c0")?, status.cell("c1")?);
    let erased = users().find(|user| lost.owns(user.placement())).context("c1 has no user")?;
    let direct = |friend: &UserId| ConversationId::direct(&erased, friend);
    let friends = || users().filter(|user| *user != erased);
    let restored = friends().find(|user| lost.owns(direct(user).home())).context("no friend fits")?;
    let mut others = friends().filter(|user| healthy.owns(direct(user).home()));
    let (old, new) = others.next().zip(others.next()).context("no friends fit")?;
    cluster.wait_stored(&ledger).await?;
    for friend in [&restored, &old] {
        Poller::new(&target, erased.as_str())?.execute(send(friend.as_str())).await?;
    }
    ledger.round(&target).await?;
    let at = jiff::Timestamp::from_millisecond(ledger.newest().try_into()?)?;
    cluster.run(&format!("users erase {erased} --yes")).await?;
    // The target's tokens have no `iat`, so the revocation refuses them for ever.
    let sign_in = async || {
        let attempt = async {
            let token = cluster.run(&format!("token {erased}")).await?;
            let device = Poller::new(&target, erased.as_str())?.with_token(token.trim().to_owned());
            device.welcome().await.map(|_| device)
        };
        attempt.await.map_err(|error| error.to_string())
    };
    let successor = await_condition("new tokens are accepted", HEAL_LIMIT, sign_in).await?;
    successor.execute(send(new.as_str())).await?;

    cluster.wait_stored(&ledger).await?;
    cluster.remove_cell("c1")?;
    cluster.run(&format!("restore c1 --accept-loss --at {at}")).await?;

    let target = cluster.target().await?;
    for (friend, body) in [(&restored, Value::Null), (&old, Value::Null), (&new, json!("hello"))] {
        let messages = history(&Poller::new(&target, friend.as_str())?, direct(friend)).await?;
        assert_eq!(messages.iter().map(|message| &message["body"]).collect::<Vec<_>>(), [&body], "with {friend}");
    }
    let list = successor.through(&target)?.request(json!({"t": "convs"})).await?;
    let listed = list["convs"].as_array().context("not a list")?.iter().map(|listed| &listed["conv"]);
    assert_eq!(listed.collect::<Vec<_>>(), [&json!(direct(&new).to_string())]);
    cluster.finish().await
}

/// The guarantee for each message after these cells are restored from the backup that `before` describes.
pub(crate) fn expectation_after(before: &Status, lost: &[&str]) -> impl Fn(&Message) -> Expectation {
    move |message| {
        let mut lost = before.cells.iter().filter(|cell| lost.contains(&cell.name.as_str()));
        let is_unstored = lost.any(|cell| cell.owns(message.home) && Some(message.ts) >= cell.stored_until());
        if is_unstored { Expectation::Either } else { Expectation::Kept }
    }
}

/// A first message to this user.
pub(crate) fn send(to: &str) -> Value {
    json!({"t": "send", "to": {"user": to}, "mid": "00000000-0000-7000-8000-000000000001", "body": "hello"})
}

/// The first frame for a device that has everything up to an earlier `welcome`. A poll that resumes has no `welcome`.
async fn resume(device: &Poller, earlier: &Value) -> anyhow::Result<Value> {
    let frames = device.poll(json!({"resume": {"ep": earlier["ep"], "useq": earlier["head"]}})).await?;
    let first = frames.first().context("the response is empty")?;
    Ok(json!([first["t"], first["why"]]))
}

fn pids_outside(status: &Status, cell: &str) -> Vec<Option<Pid>> {
    let others = status.cells.iter().filter(|other| other.name != cell);
    others.flat_map(|other| &other.replicas).map(|replica| replica.pid).collect()
}
