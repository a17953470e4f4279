//! Chooses listen addresses: the previous ones if they are free, and otherwise the next free ones.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::ops::Range;

use cell_types::ReplicaName;

use super::cluster_file::Addresses;
use super::port_blocks::PortBlocks;

/// Ports that are assigned automatically. They are below the kernel's ephemeral range, so that outgoing connections
/// cannot take the port of a restarting replica.
const AUTO_PORTS: Range<u16> = 20_000..32_000;

/// How many ports above the first client port are searched for the others.
const NEXT_PORTS: u16 = 1_000;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0} is in use or cannot be bound; choose another address with --listen, for example --listen {1}:0")]
    InUse(SocketAddr, std::net::IpAddr),
    #[error("{0} is not an address of this machine; choose another with --listen, for example --listen 127.0.0.1:0")]
    NotLocal(std::net::IpAddr),
    #[error("failed to find a free port")]
    NoneFree,
}

/// The addresses for this start.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Chosen {
    pub(crate) replicas: BTreeMap<ReplicaName, Addresses>,
    /// The replicas whose previous client address is in use, each with its old and new address.
    pub(crate) moved: Vec<(ReplicaName, SocketAddr, SocketAddr)>,
}

/// The inputs to [`choose`].
pub(crate) struct AddressRequest<'a> {
    /// The slots in order. The first one gets `listen`.
    pub(crate) slots: &'a [ReplicaName],
    pub(crate) listen: SocketAddr,
    /// Fail if `listen` is in use, instead of choosing another port, because the user has just requested it.
    pub(crate) strict: bool,
    /// The addresses of the previous start.
    pub(crate) previous: &'a BTreeMap<ReplicaName, Addresses>,
    /// `listen` is unchanged since the previous start, so the previous client addresses may be reused.
    pub(crate) keep_client: bool,
    /// The offset in [`AUTO_PORTS`] at which the search starts.
    pub(crate) seed: u16,
}

/// Whether the address can be bound now.
pub(crate) fn is_free(address: SocketAddr) -> bool {
    TcpListener::bind(address).is_ok()
}

/// The first address that another program has bound since it was chosen.
pub(crate) fn first_taken(addresses: &Addresses) -> Option<SocketAddr> {
    addresses.all().find(|address| !is_free(*address))
}

/// The address at which to connect to a listener. A wildcard address is reached through loopback.
pub(crate) fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    address
}

/// Chooses addresses for all slots. `is_free` probes the machine, and `blocks` reserves the chosen ports against other
/// clusters.
pub(crate) fn choose(
    request: &AddressRequest<'_>,
    blocks: &mut PortBlocks,
    is_free: impl Fn(SocketAddr) -> bool,
) -> Result<Chosen, Error> {
    if !is_free(SocketAddr::new(request.listen.ip(), 0)) {
        return Err(Error::NotLocal(request.listen.ip()));
    }
    let mut search = Search::new(request.seed, BTreeSet::new(), blocks, is_free);
    let mut reused: BTreeMap<&ReplicaName, Reused> = BTreeMap::new();
    // Reserves the reusable addresses first, so that no other slot gets them.
    for slot in request.slots {
        let Some(last) = request.previous.get(slot) else { continue };
        let client = if request.keep_client { search.reserve(last.client) } else { None };
        let assign = |search: &mut Search<'_, _>, address| search.reserve(address);
        let reused_internal =
            [assign(&mut search, last.peer), assign(&mut search, last.admin), assign(&mut search, last.metrics)];
        let api = last.api.and_then(|api| search.reserve(SocketAddr::new(request.listen.ip(), api.port())));
        reused.insert(slot, Reused { client, internal: reused_internal, api });
    }
    let mut chosen = Chosen { replicas: BTreeMap::new(), moved: Vec::new() };
    let mut first_client = None;
    for slot in request.slots {
        let reused = reused.remove(slot).unwrap_or_default();
        let client = match (reused.client, first_client) {
            (Some(client), _) => client,
            (None, None) => search.first_client(request)?,
            (None, Some(first)) => search.next_client(request.listen, first)?,
        };
        first_client.get_or_insert(client);
        if let Some(last) = request.previous.get(slot).filter(|last| request.keep_client && last.client != client) {
            chosen.moved.push((slot.clone(), last.client, client));
        }
        let [peer, admin, metrics] = reused.internal;
        let mut assign =
            |reused: Option<SocketAddr>| reused.map_or_else(|| search.auto(Ipv4Addr::LOCALHOST.into()), Ok);
        let (peer, admin, metrics) = (assign(peer)?, assign(admin)?, assign(metrics)?);
        let api = Some(reused.api.map_or_else(|| search.auto(request.listen.ip()), Ok)?);
        chosen.replicas.insert(slot.clone(), Addresses { client, peer, admin, metrics, api });
    }
    Ok(chosen)
}

#[derive(Default)]
struct Reused {
    client: Option<SocketAddr>,
    internal: [Option<SocketAddr>; 3],
    api: Option<SocketAddr>,
}

/// Chooses addresses for slots that join a running cluster, avoiding the ports of `others`.
pub(crate) fn add(
    slots: &[ReplicaName],
    listen: SocketAddr,
    others: &BTreeMap<ReplicaName, Addresses>,
    (seed, blocks): (u16, &mut PortBlocks),
    is_free: impl Fn(SocketAddr) -> bool,
) -> Result<BTreeMap<ReplicaName, Addresses>, Error> {
    let used = others.values().flat_map(Addresses::all).map(|address| address.port()).collect();
    let mut search = Search::new(seed, used, blocks, is_free);
    let first = others.values().next().map_or(listen, |first| first.client);
    let loopback = Ipv4Addr::LOCALHOST.into();
    let mut chosen = BTreeMap::new();
    for slot in slots {
        let addresses = Addresses {
            client: search.next_client(listen, first)?,
            peer: search.auto(loopback)?,
            admin: search.auto(loopback)?,
            metrics: search.auto(loopback)?,
            api: Some(search.auto(listen.ip())?),
        };
        chosen.insert(slot.clone(), addresses);
    }
    Ok(chosen)
}

/// The offset at which the search starts. It differs between processes, so that a cluster rarely takes the ports of a
/// stopped one.
pub(crate) fn seed() -> u16 {
    seed_of(std::process::id())
}

/// Fibonacci hashing: a step of the range's golden section spreads consecutive PIDs farthest apart.
fn seed_of(pid: u32) -> u16 {
    let ports = u64::from(AUTO_PORTS.end - AUTO_PORTS.start);
    u16::try_from(u64::from(pid) * 7_417 % ports).expect("there are fewer ports")
}

struct Search<'a, F> {
    is_free: F,
    blocks: &'a mut PortBlocks,
    /// The ports that are already assigned, on any IP address.
    used: BTreeSet<u16>,
    next_offset: u16,
}

impl<'a, F: Fn(SocketAddr) -> bool> Search<'a, F> {
    fn new(seed: u16, used: BTreeSet<u16>, blocks: &'a mut PortBlocks, is_free: F) -> Self {
        Self { is_free, blocks, used, next_offset: seed % (AUTO_PORTS.end - AUTO_PORTS.start) }
    }

    fn reserve(&mut self, address: SocketAddr) -> Option<SocketAddr> {
        let free = !self.used.contains(&address.port()) && (self.is_free)(address);
        free.then(|| {
            self.used.insert(address.port());
            // A previous or requested port is used even if it lies in another cluster's block.
            self.blocks.hold(address.port());
            address
        })
    }

    fn first_client(&mut self, request: &AddressRequest<'_>) -> Result<SocketAddr, Error> {
        if request.listen.port() == 0 {
            return self.auto(request.listen.ip());
        }
        match self.reserve(request.listen) {
            Some(address) => Ok(address),
            None if request.strict => Err(Error::InUse(request.listen, request.listen.ip())),
            None => self.next_client(request.listen, request.listen),
        }
    }

    fn next_client(&mut self, listen: SocketAddr, first: SocketAddr) -> Result<SocketAddr, Error> {
        if listen.port() == 0 {
            return self.auto(listen.ip());
        }
        let ports = first.port().saturating_add(1)..=first.port().saturating_add(NEXT_PORTS);
        let mut addresses = ports.map(|port| SocketAddr::new(listen.ip(), port));
        addresses.find_map(|address| self.reserve(address)).ok_or(Error::NoneFree)
    }

    fn auto(&mut self, ip: std::net::IpAddr) -> Result<SocketAddr, Error> {
        let count = AUTO_PORTS.end - AUTO_PORTS.start;
        for _ in 0..count {
            let port = AUTO_PORTS.start + self.next_offset;
            self.next_offset = (self.next_offset + 1) % count;
            if self.blocks.hold(port)
                && let Some(address) = self.reserve(SocketAddr::new(ip, port))
            {
                return Ok(address);
            }
        }
        Err(Error::NoneFree)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(count: u32) -> Vec<ReplicaName> {
        (0..count).map(|n| ReplicaName::in_cell(&"c0".parse().unwrap(), n)).collect()
    }

    fn at(port: u16) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, port))
    }

    fn ports(replicas: &BTreeMap<ReplicaName, Addresses>) -> BTreeSet<u16> {
        replicas.values().flat_map(Addresses::all).map(|address| address.port()).collect()
    }

    fn first_start(count: u32, listen: u16, taken: &[u16]) -> Result<Chosen, Error> {
        let request = AddressRequest {
            slots: &slots(count),
            listen: at(listen),
            strict: true,
            previous: &BTreeMap::new(),
            keep_client: false,
            seed: 5,
        };
        choose(&request, &mut PortBlocks::default(), |address| !taken.contains(&address.port()))
    }

    fn resumed(count: u32, last: &Chosen, taken: &[u16]) -> Chosen {
        let request = AddressRequest {
            slots: &slots(count),
            listen: at(8080),
            strict: false,
            previous: &last.replicas,
            keep_client: true,
            seed: 99,
        };
        choose(&request, &mut PortBlocks::default(), |address| !taken.contains(&address.port())).unwrap()
    }

    fn clients(chosen: &Chosen) -> Vec<u16> {
        chosen.replicas.values().map(|addresses| addresses.client.port()).collect()
    }

    #[test]
    fn the_first_replica_gets_the_requested_port_and_the_others_the_next_free_ones() {
        assert_eq!(clients(&first_start(3, 8080, &[8081]).unwrap()), [8080, 8082, 8083]);
    }

    #[test]
    fn a_requested_port_that_is_in_use_is_named_in_the_error() {
        let error = first_start(3, 8080, &[8080]).unwrap_err();
        assert!(error.to_string().contains("127.0.0.1:8080 is in use"), "{error}");
    }

    #[test]
    fn an_address_of_another_machine_is_not_tried_with_other_ports() {
        let (slots, previous) = (slots(1), BTreeMap::new());
        let listen: SocketAddr = "192.0.2.1:80".parse().unwrap();
        let request =
            AddressRequest { slots: &slots, listen, strict: true, previous: &previous, keep_client: false, seed: 0 };
        let chosen = choose(&request, &mut PortBlocks::default(), |address| address.ip().is_loopback());
        assert_eq!(chosen, Err(Error::NotLocal(listen.ip())));
    }

    #[test]
    fn port_zero_takes_free_ones_below_those_of_outgoing_connections() {
        let chosen = first_start(3, 0, &[20_006]).unwrap();
        assert!(chosen.replicas.values().all(|addresses| AUTO_PORTS.contains(&addresses.client.port())));
    }

    #[test]
    fn clusters_that_are_started_together_begin_far_apart() {
        let mut seeds: Vec<u16> = (70_000..70_030).map(seed_of).collect();
        seeds.sort_unstable();
        assert!(seeds.windows(2).all(|pair| pair[1] - pair[0] >= 200), "{seeds:?}");
    }

    #[test]
    fn no_port_is_given_twice() {
        let chosen = first_start(5, 20_005, &[]).unwrap();
        assert_eq!(ports(&chosen.replicas).len(), 25);
    }

    #[test]
    fn ports_of_a_running_cluster_are_not_taken_even_while_unbound() {
        let (slots, nothing, blocks) = (slots(5), BTreeMap::new(), &mut PortBlocks::default());
        let request = AddressRequest {
            slots: &slots,
            listen: at(0),
            strict: true,
            previous: &nothing,
            keep_client: true,
            seed: 7_040,
        };
        let running = ports(&choose(&request, blocks, |_| true).unwrap().replicas);
        let started = choose(&request, &mut PortBlocks::default(), |_| true).unwrap().replicas;
        let added = add(&slots, at(0), &nothing, (request.seed, &mut PortBlocks::default()), |_| true).unwrap();
        assert!(running.is_disjoint(&ports(&started)) && running.is_disjoint(&ports(&added)));
    }

    #[test]
    fn a_resumed_cluster_has_the_same_addresses_where_they_are_free() {
        let last = first_start(3, 8080, &[]).unwrap();
        assert_eq!(resumed(3, &last, &[]), Chosen { replicas: last.replicas.clone(), moved: Vec::new() });
        let again = resumed(3, &last, &[8080]);
        assert_eq!(clients(&again), [8083, 8081, 8082]);
        assert_eq!(again.moved, [(slots(1)[0].clone(), at(8080), at(8083))]);
        let peer = last.replicas[&slots(1)[0]].peer;
        assert_ne!(resumed(3, &last, &[peer.port()]).replicas[&slots(1)[0]].peer, peer);
    }

    #[test]
    fn a_cluster_of_the_first_release_gains_api_ports_and_keeps_its_others() {
        let mut last = first_start(3, 8080, &[]).unwrap();
        last.replicas.values_mut().for_each(|addresses| addresses.api = None);
        let again = ports(&resumed(3, &last, &[]).replicas);
        assert!(again.len() == 15 && again.is_superset(&ports(&last.replicas)), "{again:?}");
    }

    #[test]
    fn a_new_slot_does_not_take_what_another_one_keeps() {
        let last = first_start(3, 8080, &[]).unwrap();
        assert_eq!(clients(&resumed(5, &last, &[])), [8080, 8081, 8082, 8083, 8084]);
    }

    #[test]
    fn a_cell_that_is_added_while_others_run_takes_the_next_free_ports() {
        let running = first_start(3, 8080, &[]).unwrap().replicas;
        let slots: Vec<ReplicaName> = ["c1-0", "c1-1"].map(|name| name.parse().unwrap()).to_vec();
        let blocks = &mut PortBlocks::default();
        let added = add(&slots, at(8080), &running, (5, blocks), |address| address.port() != 8083).unwrap();
        let clients: Vec<u16> = added.values().map(|addresses| addresses.client.port()).collect();
        assert_eq!(clients, [8084, 8085]);
        assert_eq!(ports(&running).union(&ports(&added)).count(), 25);
        let anywhere = add(&slots, at(0), &running, (5, blocks), |_| true).unwrap();
        assert!(anywhere.values().all(|addresses| AUTO_PORTS.contains(&addresses.client.port())));
    }
}
