//! Events of the second feature level reach members in another cell.

use super::*;
use crate::record::*;

#[test]
fn a_pin_and_a_clear_reach_a_member_in_another_cell_as_commands_of_the_second_level() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let conversation = direct(near, far);
    two.send(near, far, "hello");
    two.deliver(0);
    let cseq = Cseq::new(1);
    for command in [
        Command::from(client(user(near), Pin::new(conversation, cseq, true))),
        Command::from(client(user(far), Clear::new(conversation, cseq))),
    ] {
        assert_eq!(two.home(conversation.home()).apply(command), Reply::Done);
        let (_, delivery) = pending_batch(&two.home(conversation.home()).state);
        assert_eq!(Command::ApplyDeliveries(delivery).level(), Level::PINS);
        two.deliver(1);
    }
    let mailbox = two.home(user(far).placement()).mailbox(far);
    assert_eq!(mailbox[1..], ["2: message 1 (hidden)", &format!("3: {near} pinned 1"), "4: cleared up to 1"]);
}
