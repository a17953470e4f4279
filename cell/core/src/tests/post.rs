//! The one record for a send has the effects of the older variants, and stable bytes.

use cell_types::Body;

use super::files::to;
use super::test_cell::TestCell;
use crate::record::{Author, BackendCommand, Batch, Command, Moderated, Post, Verdict};
use crate::store::key::hex;

#[test]
fn a_post_is_answered_and_stored_like_the_command_of_level_6() {
    let replace = Verdict::Replace(Body::from_checked("\"replaced\"".into()));
    let of_client = [Verdict::Allow, Verdict::Refuse, replace]
        .into_iter()
        .flat_map(|verdict| [false, true].map(|must_exist| (Author::Client, verdict.clone(), must_exist)));
    for (author, verdict, must_exist) in
        of_client.chain([Author::Backend, Author::System].map(|author| (author, Verdict::Allow, false)))
    {
        for (exists, has_file) in [(false, false), (false, true), (true, false), (true, true)] {
            let outcome = |command: fn(Post) -> Command| {
                let mut cell = TestCell::at_newest_level();
                let first = cell.message("bob", "alice", "first");
                let first = exists.then(|| cell.apply(Command::Send(first)));
                let files = Vec::from_iter(has_file.then(|| cell.upload("alice", to("bob"))));
                let post = Post {
                    message: cell.message("alice", "bob", "hello"),
                    author,
                    files,
                    verdict: verdict.clone(),
                    must_exist,
                    is_stream: false,
                    push: Default::default(),
                };
                let (reply, repeat) = (cell.apply(command(post.clone())), cell.apply(command(post)));
                (first, reply, repeat, cell.dump())
            };

            assert_eq!(
                outcome(Command::from),
                outcome(of_level_6),
                "{author:?} {verdict:?} {must_exist} {exists} {has_file}"
            );
        }
    }
}

#[test]
fn the_optional_fields_of_a_post_follow_its_message_with_their_tags() {
    let plain = Post::new(TestCell::new().message("alice", "bob", "hello"));
    let full = Post { author: Author::System, verdict: Verdict::Refuse, must_exist: true, ..plain.clone() };
    let message = hex(&postcard::to_vec(&plain.message).unwrap());

    for (post, fields) in [(plain, "00"), (full, "01020302040100")] {
        let batch = Batch { stamp: Default::default(), commands: vec![post.into()] };
        assert_eq!(hex(&batch.encode()), format!("0100013d{message}{fields}"));
        assert_eq!(Batch::decode(&batch.encode()).unwrap(), batch);
    }
}

/// The command that a stored log of level 6 has in place of this post.
fn of_level_6(post: Post) -> Command {
    match (post.author, post.files.is_empty()) {
        (Author::Client, true) if post.verdict == Verdict::Allow && !post.must_exist => Command::Send(post.message),
        (Author::Client, _) => {
            Moderated { command: post.screened(), verdict: post.verdict, may_start_direct: !post.must_exist }.into()
        }
        (Author::Backend, true) => BackendCommand::Send(post.message).into(),
        (Author::Backend, false) => BackendCommand::SendFiles(post.message, post.files).into(),
        (Author::System, true) => BackendCommand::SendSystem(post.message).into(),
        (Author::System, false) => BackendCommand::SendSystemFiles(post.message, post.files).into(),
    }
}
