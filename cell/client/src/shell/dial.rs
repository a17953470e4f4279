//! Opens TCP connections to a cluster in which a machine may lose power. Such a machine does not close its connections,
//! and a load balancer still routes to it for up to a minute.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, ToSocketAddrs, lookup_host};
use tokio::time::{Instant, timeout_at};

/// The delay between attempts while none has completed: the minimum that RFC 8305, section 5, recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(100);

/// The delay is at least the time since the first attempt divided by this, so 12 attempts start within 2 s and 19
/// within 10 s. If one machine of three is down, one client in 729 is routed to it six times in a row.
const DELAY_DIVISOR: u32 = 4;

/// Up to this many attempts follow a refusal without delay.
const IMMEDIATE_ATTEMPTS: usize = 6;

/// Sent data may stay unacknowledged by TCP for this long plus [`ROUND_TRIPS_MAX`] round trips, in which it is
/// transmitted at least three times. A server that is only busy still acknowledges, because its kernel does that.
const UNACKNOWLEDGED_MAX: Duration = Duration::from_millis(750);
const ROUND_TRIPS_MAX: u32 = 16;

/// Connects to whichever machine behind an address responds first. It has no timeout of its own. On Linux and Android,
/// the stream fails about a second after a write that is not acknowledged. Elsewhere, only a session's pings detect
/// that, after four seconds.
///
/// # Errors
/// If the name has no address, or every attempt has failed.
pub async fn dial(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = lookup_host(address).await?.collect();
    let attempt = |address| async move {
        let start = Instant::now();
        Ok((TcpStream::connect(address).await?, start.elapsed()))
    };
    let (stream, round_trip) = race_attempts(&addresses, attempt).await?;
    // Frames are batched before they are written, so Nagle's algorithm would only add latency.
    stream.set_nodelay(true)?;
    set_user_timeout(&stream, UNACKNOWLEDGED_MAX + round_trip * ROUND_TRIPS_MAX)?;
    Ok(stream)
}

/// Overlaps attempts, as in Happy Eyeballs (RFC 8305), even to a single address, because each may reach a different
/// machine. A refusal is not final either: a load balancer routes to a dead process until several probes have failed.
async fn race_attempts<T, F>(addresses: &[SocketAddr], attempt: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let (mut in_flight, start) = (FuturesUnordered::new(), Instant::now());
    for (count, address) in (1..).zip(addresses.iter().cycle()) {
        in_flight.push(attempt(*address));
        let next_at = Instant::now() + ATTEMPT_DELAY.max(start.elapsed() / DELAY_DIVISOR);
        while let Ok(Some(outcome)) = timeout_at(next_at, in_flight.next()).await {
            match outcome {
                Err(_) if count < IMMEDIATE_ATTEMPTS.max(addresses.len()) => break,
                Err(_) if !in_flight.is_empty() => {}
                outcome => return outcome,
            }
        }
    }
    Err(io::Error::new(io::ErrorKind::NotFound, "the host name resolved to no addresses"))
}

#[cfg(any(target_os = "linux", target_os = "android"))]
fn set_user_timeout(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(limit))
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn set_user_timeout(_: &TcpStream, _: Duration) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::sleep;

    use super::*;

    const SILENT: (u64, bool) = (127_000, false);
    const REFUSES: (u64, bool) = (1, false);

    /// Each attempt succeeds or fails after the given milliseconds. Returns the outcome, the elapsed time and the
    /// number of attempts.
    async fn race(addresses: usize, attempts: &[(u64, bool)]) -> (bool, u128, usize) {
        let (count, start) = (Cell::new(0), Instant::now());
        let attempt = |_| {
            let (ms, is_accepted) = attempts[count.replace(count.get() + 1)];
            async move {
                sleep(Duration::from_millis(ms)).await;
                if is_accepted { Ok(()) } else { Err(io::ErrorKind::ConnectionRefused.into()) }
            }
        };
        let outcome = race_attempts(&vec![SocketAddr::from(([127, 0, 0, 1], 1)); addresses], attempt).await;
        (outcome.is_ok(), start.elapsed().as_millis(), count.get())
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_machine_is_not_waited_for_and_a_far_one_is() {
        assert_eq!(race(1, &[(5, true)]).await, (true, 5, 1));
        assert_eq!(race(1, &[SILENT, SILENT, (5, true)]).await, (true, 205, 3));
        assert_eq!(race(1, &[(900, true); 8]).await, (true, 900, 8));
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_continue_while_they_are_routed_to_a_silent_machine() {
        let after = |unlucky: &[(u64, bool)]| [unlucky, &[(5, true)]].concat();
        assert_eq!(race(1, &after(&[SILENT; 6])).await, (true, 630, 7));
        let (is_accepted, ms, _) = race(1, &after(&[SILENT; 11])).await;
        assert!(is_accepted && ms < 2_000, "{ms}");
        // Refusals do not fail the dial while an attempt is pending, and only the first few skip the delay.
        assert_eq!(race(1, &after(&[&[SILENT][..], &[REFUSES; 7]].concat())).await, (true, 409, 9));
    }

    #[tokio::test(start_paused = true)]
    async fn only_repeated_refusals_fail_the_dial() {
        assert_eq!(race(1, &[REFUSES, REFUSES, (5, true)]).await, (true, 7, 3));
        assert_eq!(race(1, &[REFUSES; 6]).await, (false, 6, 6));
        assert_eq!(race(2, &[REFUSES, (5, true)]).await, (true, 6, 2));
        assert_eq!(race(0, &[]).await, (false, 0, 0));
    }
}
