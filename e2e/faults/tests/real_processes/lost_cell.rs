//! All volumes of a cell are gone for good. A person gives it up, and the other cells keep what is theirs.

use anyhow::Context;
use cell_client::{ClientEvent, Events, Page, from_body};
use cell_types::ConversationId;
use e2e_faults::status::Status;
use e2e_faults::{Chat, HEAL_LIMIT, LocalCluster, Options, await_condition, folder, metrics};
use tokio::time::timeout;

use crate::down_cell::{guest, users};

#[tokio::test(flavor = "multi_thread")]
async fn the_users_of_a_cell_of_which_nothing_is_left_begin_anew_in_another() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(3).await?;
    let status = cluster.wait_whole(HEAL_LIMIT).await?;
    // The first cell has nothing stored, and so becomes the heir.
    let [_, lost, stays] = &status.cells[..] else { anyhow::bail!("not three cells: {status}") };
    let mut spared = users().filter(|user| stays.owns(user.placement()));
    let (with_kept, with_lost, alice) = spared
        .find_map(|user| Some((guest(&user, lost, stays)?, guest(&user, lost, lost)?, user)))
        .context("nobody lives so")?;
    let gateway = &stays.replicas[0];
    let (client, mut events) = cluster.connect(&alice, gateway).await?;
    let (_keeper, mut keeper_events) = cluster.connect(&with_kept, gateway).await?;
    let (loser, mut loser_events) = cluster.connect(&with_lost, gateway).await?;
    tokio::spawn(async move { while loser_events.next().await.is_some() {} });
    client.send(with_kept.clone(), "before").await?.await?;
    hears(&mut keeper_events, "before").await?;
    for text in ["lost", "lost too"] {
        loser.send(alice.clone(), text).await?.await?;
        hears(&mut events, text).await?;
    }

    cluster.wipe_together(&[&lost.replicas[0].name]).await?;
    client.send(with_kept.clone(), "meanwhile").await?.await?;
    let order = way_out(&mut cluster, &lost.name).await?;
    cluster.recover(&order).await?;

    let status = cluster.wait_whole(HEAL_LIMIT).await?;
    let names: Vec<&str> = status.cells.iter().map(|cell| cell.name.as_str()).collect();
    assert_eq!(names, ["c0", "c2", "c3"], "a new cell takes its place");
    // Nobody has connected anew.
    let after = timeout(HEAL_LIMIT, client.send(with_kept.clone(), "after").await?).await??;
    hears(&mut keeper_events, "after").await?;
    let history = client.history(ConversationId::direct(&alice, &with_kept), Page::Newest, None).await?;
    assert_eq!((after.cseq.get(), history.messages.len()), (3, 3), "it was at home elsewhere");
    let anew = timeout(HEAL_LIMIT, loser.send(alice.clone(), "anew").await?).await??;
    assert_eq!(anew.cseq.get(), 1);
    hears(&mut events, "anew").await?;
    await_condition("nothing stays due for the lost cell", HEAL_LIMIT, async || {
        let due = metrics::value(&gateway.metrics, "chatcells_courier_due").await;
        if matches!(due, Ok(0)) { Ok(()) } else { Err(format!("{due:?}")) }
    })
    .await?;
    let file = tempfile::tempdir()?;
    let mut export = cluster.command(&["users", "export", with_kept.as_str()]);
    let said = String::from_utf8(export.arg("--out").arg(file.path().join("export")).output().await?.stdout)?;
    assert!(said.contains("warning: a recovery may have begun"), "{said}");
    let mut chat = Chat::start(&mut cluster).await?;
    chat.goes_on().await?;
    chat.end().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_turn_up_just_after_their_cell_was_given_up_do_not_bring_it_back() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let copy = tempfile::tempdir()?;
    cluster.save("c1-0", copy.path()).await?;
    cluster.wipe_together(&["c1-0"]).await?;
    let order = way_out(&mut cluster, "c1").await?;
    cluster.recover(&format!("{order} --no-wait")).await?;
    cluster.down().await?;
    let volume = cluster.folder_of("c1-0");
    std::fs::create_dir_all(&volume)?;
    folder::empty(&volume)?;
    folder::copy(copy.path(), &volume)?;

    cluster.up_again().await?;
    let is_replaced = |status: &Status| status.cells.iter().map(|cell| cell.name.as_str()).eq(["c0", "c2"]);
    cluster.wait_for("another cell takes its place", HEAL_LIMIT, |status| is_replaced(status).then_some(())).await?;
    cluster.finish().await
}

/// The arguments by which a cell is given up, as a person is told them.
async fn way_out(cluster: &mut LocalCluster, lost: &str) -> anyhow::Result<String> {
    cluster.wait_for("it says what is lost", HEAL_LIMIT, |status| status.says("QuorumLost").then_some(())).await?;
    let refused =
        cluster.recover(lost).await.err().context("a cell of which nothing is left was recovered")?.to_string();
    let order = refused.split('`').nth(1).and_then(|words| words.strip_prefix("recover ")).context(refused.clone())?;
    Ok(order.replace(" --accept-loss", ""))
}

/// As an event, or as the last message of a conversation when the device starts over.
async fn hears(events: &mut Events, text: &str) -> anyhow::Result<()> {
    let heard = async {
        loop {
            let messages = match events.next().await.context("the client has stopped")? {
                ClientEvent::Message(message) => vec![message],
                ClientEvent::Reset { snapshot, .. } => {
                    snapshot.conversations.into_iter().flat_map(|conversation| conversation.last).collect()
                }
                _ => continue,
            };
            if messages.iter().any(|message| from_body::<String>(message).as_deref() == Some(text)) {
                return Ok(());
            }
        }
    };
    timeout(HEAL_LIMIT, heard).await.with_context(|| format!("`{text}` does not arrive"))?
}
