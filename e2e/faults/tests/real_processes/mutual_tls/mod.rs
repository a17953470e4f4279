//! Mutual TLS and the rotation of certificates and the peer token, on two cells whose replicas get each change at different times.

mod probe;

use std::time::Duration;

use anyhow::Context;
use cell_admin::client::Error;
use cell_admin::keys::{TLS_CA, TLS_KEY, TLS_MODE};
use cell_admin::tls::Mode;
use cell_types::ReplicaStatus;
use e2e_kit::certificates::{Authority, EXPIRY, Edit, NAME};
use e2e_kit::key_delivery::{deliver, has_loaded, wait_for};
use e2e_kit::mixed::{PEER_TOKEN, Secret};
use e2e_kit::{Chat, HEAL_LIMIT, MixedCluster, Release, metrics};

use self::probe::{Caller, HTTP2_PREFACE, greeting};

/// Both halves have replicas of both cells.
const HALVES: [[&str; 3]; 2] = [["c0-0", "c1-1", "c1-2"], ["c0-1", "c0-2", "c1-0"]];

const NEW_TOKEN: &str = "the-peer-token-after-its-rotation";

/// Longer than a replica takes to close a connection that it no longer trusts.
const CLOSING: Duration = Duration::from_secs(4);

/// About a second of load.
const ACKS_PER_STEP: u64 = 240;

/// Longer than the time over which a replica spreads the closing of its peer connections.
const ACKS_PER_WITHDRAWAL: u64 = 1_000;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn tls_is_switched_and_everything_is_rotated_under_load_without_a_refused_call() -> anyhow::Result<()> {
    let mut cluster = MixedCluster::start_with(Release::New).await?;
    let mut chat = Chat::start_on(cluster.target()?, &[]).await?;
    let mut secret = cluster.secret_of("c0-0")?.clone();
    let (old, new) = (Authority::new("old")?, Authority::new("new")?);
    let mut roll_out = async |secret: &Secret, acks: u64| {
        for half in HALVES {
            deliver(&mut cluster, &half, secret).await?;
            chat.wait_acks(acks, HEAL_LIMIT).await?;
            // Each replica's key files let it call the other half at the first attempt.
            for (caller, callee) in HALVES[0].into_iter().zip(HALVES[1]).flat_map(|(a, b)| [(a, b), (b, a)]) {
                let status = cluster.admin_with(callee, cluster.secret_of(caller)?)?.status().await;
                status.with_context(|| format!("the files of {caller} do not reach {callee}"))?;
            }
        }
        anyhow::Ok(())
    };

    roll_out(secret.trust(&[&old]).leaf(&old.issue(NAME)?).mode(Mode::Accept), ACKS_PER_STEP).await?;
    roll_out(secret.mode(Mode::Send), ACKS_PER_STEP).await?;
    roll_out(secret.mode(Mode::Require), ACKS_PER_WITHDRAWAL).await?;
    roll_out(secret.leaf(&old.issue(NAME)?), ACKS_PER_STEP).await?;
    roll_out(secret.trust(&[&old, &new]).rotate_token(NEW_TOKEN, 0)?, ACKS_PER_STEP).await?;
    roll_out(secret.leaf(&new.issue(NAME)?).rotate_token(NEW_TOKEN, 1)?, ACKS_PER_STEP).await?;
    roll_out(secret.trust(&[&new]).rotate_token(NEW_TOKEN, 1)?, ACKS_PER_WITHDRAWAL).await?;
    roll_out(secret.mode(Mode::Send), ACKS_PER_STEP).await?;
    roll_out(secret.mode(Mode::Off), ACKS_PER_STEP).await?;

    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.report.errors.is_empty(), "commands were refused: {:?}", verdict.report.errors);
    assert_eq!(verdict.report.total.reconnects, 0);
    cluster.finish();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn only_a_certificate_of_this_cluster_opens_a_port_and_broken_files_change_nothing() -> anyhow::Result<()> {
    let mut cluster = MixedCluster::start_with(Release::New).await?;
    let mut secret = cluster.secret_of("c0-0")?.clone();
    let (authority, all) = (Authority::new("ours")?, HALVES.concat());
    let ours = authority.issue(NAME)?;
    let (addresses, old_token) = (cluster.addresses_of("c0-0")?, secret[PEER_TOKEN].clone());
    let ports = [(addresses.peer, greeting(&old_token)?), (addresses.admin, HTTP2_PREFACE.to_vec())];
    let metrics_url = format!("http://{}/metrics", addresses.metrics);
    let open_both = async |caller: Caller<'_>| {
        let [peer, admin] = &ports;
        anyhow::Ok([caller.open(peer.0, &peer.1).await?, caller.open(admin.0, &admin.1).await?])
    };

    // Requiring TLS closes the plain connections that are open.
    deliver(&mut cluster, &all, secret.trust(&[&authority]).leaf(&ours).mode(Mode::Send)).await?;
    let mut plain: Vec<_> = open_both(Caller::Plain).await?.into_iter().flatten().collect();
    assert_eq!(plain.len(), ports.len());
    for open in &mut plain {
        assert!(!open.closes_within(Duration::from_secs(2)).await, "plain text is still allowed");
    }
    deliver(&mut cluster, &all, secret.mode(Mode::Require)).await?;
    for open in &mut plain {
        assert!(open.closes().await, "a plain connection stayed open");
    }

    let untrusted = [
        ("another CA", Authority::new("ours")?.issue(NAME)?),
        ("another name", authority.issue("peers.other.chat.svc")?),
        ("a wildcard", authority.issue("*.local.chat.svc")?),
        ("an expired certificate", authority.issue_until(NAME, 2001)?),
    ];
    let callers = untrusted.iter().map(|(who, leaf)| (*who, Caller::Tls(&authority, Some(leaf))));
    for (who, caller) in
        callers.chain([("no certificate", Caller::Tls(&authority, None)), ("plain text", Caller::Plain)])
    {
        assert_eq!(open_both(caller).await?.map(|open| open.is_some()), [false, false], "{who}");
    }
    let [peer, admin] = open_both(Caller::Tls(&authority, Some(&ours))).await?;
    let (mut with_old_token, _) = peer.zip(admin).context("the cluster's own certificate was refused")?;
    assert_eq!(metrics::value(&metrics_url, "chatcells_peer_certificate_end_time_seconds").await?, EXPIRY.1);

    // A client refuses a replica of another cluster, and does not fall back to plain text.
    deliver(&mut cluster, &["c0-0"], secret.clone().mode(Mode::Send)).await?;
    let (other, mut foreign) = (Authority::new("other")?, secret.clone());
    foreign.trust(&[&other]).leaf(&other.issue(NAME)?).mode(Mode::Send);
    let refused = cluster.admin_with("c0-0", &foreign)?.status().await;
    assert!(matches!(&refused, Err(Error::Unreachable(why)) if why.contains("UnknownIssuer")), "{refused:?}");
    deliver(&mut cluster, &["c0-0"], &secret).await?;

    for (broken, cause) in [
        (secret.clone().set(TLS_MODE, "maybe").clone(), "must be off, accept"),
        (secret.clone().set(TLS_KEY, &untrusted[0].1.key).clone(), "must be the unencrypted PEM key"),
        (secret.clone().set(TLS_CA, "").clone(), "must have 1 to 16"),
        (secret.clone().leaf(&untrusted[0].1).clone(), "does not pass verification"),
        (secret.clone().leaf(&untrusted[1].1).clone(), "does not have the cluster's name"),
        (secret.clone().leaf(&untrusted[3].1).clone(), "it has expired"),
        (secret.clone().set(PEER_TOKEN, "short").clone(), "invalid peer token"),
    ] {
        cluster.mount("c0-0", &broken)?;
        let is_reported = |status: &ReplicaStatus| status.messages.iter().any(|message| message.contains(cause));
        let status = wait_for(&cluster, "c0-0", &secret, is_reported).await.context(cause)?;
        assert!(has_loaded(&status, &secret), "{cause}: {:?}", status.keys);
        assert_eq!(metrics::value(&metrics_url, "chatcells_key_files_broken").await?, 1);
    }

    // A replica that restarts one step ahead of its peers rejoins them.
    let before = secret.clone();
    deliver(&mut cluster, &all, secret.rotate_token(NEW_TOKEN, 0)?).await?;
    cluster.stop("c0-1").await?;
    cluster.mount("c0-1", secret.rotate_token(NEW_TOKEN, 1)?)?;
    cluster.spawn("c0-1", Release::New)?;
    cluster.wait_healthy("c0-1").await?;

    // The end of the rotation shuts out the old token, also on open connections.
    deliver(&mut cluster, &all, &secret).await?;
    assert!(!with_old_token.closes_within(CLOSING).await, "the old token is still valid");
    deliver(&mut cluster, &all, secret.rotate_token(NEW_TOKEN, 1)?).await?;
    assert!(with_old_token.closes().await, "a connection with the old token stayed open");
    let refused = cluster.admin_with("c0-0", &before)?.status().await;
    assert!(matches!(refused, Err(Error::Unauthenticated)), "{refused:?}");
    cluster.finish();
    Ok(())
}
