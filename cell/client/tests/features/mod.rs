//! Pins, renaming and clearing, with their notices.

use cell_client::{Cseq, MemberRole, Notice, Update};
use cell_protocol::Command;
use tokio::time::timeout;

use crate::fake::{Fake, conversation, user};
use crate::{NO_FAULTS, TIME_MAX, connect, messages, next};

fn pinned(cseq: u64) -> Notice {
    Notice::Pin { conv: conversation(), cseq: Cseq::new(cseq), on: true, by: Some(user("bob")) }
}

#[tokio::test]
async fn features_waits_for_the_first_connection() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    assert_eq!(client.features().await.unwrap(), ["clear", "pins", "rename"]);
}

#[tokio::test]
async fn each_method_sends_its_command() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _updates) = connect(&fake).await;
    let (id, cseq, mid) = (conversation(), Cseq::new(2), client.new_mid().await.unwrap());
    client.pin(id, cseq).await.unwrap();
    client.unpin(id, cseq).await.unwrap();
    assert_eq!(client.pins(id).await.unwrap(), [Cseq::new(2), Cseq::new(5)]);
    client.rename(mid, id, "crew").await.unwrap();
    client.clear(id, cseq).await.unwrap();
    client.transfer_ownership(mid, id, user("bob")).await.unwrap();

    let conversation = Ok(id);
    let expected = [
        Command::Pin { conversation, cseq, on: true, mid: None },
        Command::Pin { conversation, cseq, on: false, mid: None },
        Command::Pins { conversation },
        Command::Rename { mid, conversation, name: "crew".into() },
        Command::Clear { conversation, upto: cseq },
        Command::ChangeRole { mid: Some(mid), conversation, user: user("bob"), role: MemberRole::Owner },
    ];
    let mut commands = fake.state().commands.clone();
    // The client pings a slow server.
    commands.retain(|command| *command != Command::Ping);
    for pin in &mut commands[..2] {
        assert!(pin.optional_mid().unwrap().take().is_some(), "the client gives every write an identity");
    }
    assert_eq!(commands, expected);
}

#[tokio::test]
async fn a_notice_arrives_in_mailbox_order_and_is_acked() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (_client, mut updates) = connect(&fake).await;
    while next(&mut updates).await != Update::Live {}
    fake.send_from_bob("hello");
    fake.notify(pinned(1));
    assert_eq!(messages(&mut updates, 1).await, ["hello"]);
    assert_eq!(next(&mut updates).await, Update::Notice(pinned(1)));
    timeout(TIME_MAX, fake.until(|state| state.acked.get() == 2)).await.unwrap();
}
