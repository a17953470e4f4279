//! The capacity of small clusters, from the reports of their replicas.

use cell_types::{
    Busiest, CapacityReport, ConversationId, Epoch, HotSpot, KeyRange, Level, Lifecycle, PlacementKey, RangeLoad,
    ReplicaCount, ReplicaName, ReplicaStatus, Role, Space, VolumeId,
};

use super::*;
use crate::{ObservedCell, Slot};

const GB: u64 = 1_000_000_000;

/// Cells of three idle replicas, of which the first leads.
struct Cluster {
    desired: Desired,
    observed: Observed,
}

fn replica(voters: &[ReplicaName], role: Role) -> ReplicaStatus {
    let load = RangeLoad {
        range: KeyRange::ALL,
        epoch: Epoch::new(1),
        millimessages_per_s: 0,
        peak_millimessages_per_s: 0,
        bytes: 0,
        sessions: 0,
        middle: None,
    };
    ReplicaStatus {
        volume: VolumeId::new(1),
        node: None,
        lifecycle: Lifecycle::Running,
        role,
        raft_term: 1,
        level: Level::NEWEST,
        level_supported: Level::NEWEST,
        voters: voters.iter().cloned().collect(),
        desired_voters: Some(ReplicaCount::Three),
        ranges: Vec::new(),
        loads: vec![load],
        serving: true,
        space: None,
        connections: 0,
        capacity: CapacityReport {
            messages_per_s_max: NonZeroU32::new(1_000),
            connections_max: NonZeroU32::new(1_000),
            session_memory_bytes: NonZeroU64::new(100 * GB),
            ..CapacityReport::default()
        },
        ..ReplicaStatus::new(
            cell_types::CellIdentity {
                cluster: "chat".parse().unwrap(),
                cell: "c0".parse().unwrap(),
                incarnation: cell_types::Incarnation::FIRST,
            },
            voters[0].clone(),
        )
    }
}

impl Cluster {
    fn of(cells: u32) -> Self {
        let cell = |number| {
            let name: CellName = format!("c{number}").parse().unwrap();
            let voters = [0, 1, 2].map(|ordinal| ReplicaName::in_cell(&name, ordinal));
            let slot = |role| Slot { status: Some(replica(&voters, role)), ..Slot::default() };
            let slots = voters.clone().into_iter().zip([Role::Leader, Role::Follower, Role::Follower].map(slot));
            (name, ObservedCell { slots: slots.collect(), bootstrap_confirmed: true, ..ObservedCell::default() })
        };
        let observed = Observed { cells: (0..cells).map(cell).collect(), ..Observed::default() };
        Self { desired: Desired::default_of("test".parse().unwrap()), observed }
    }

    fn slots(&mut self, cell: usize) -> impl Iterator<Item = &mut Slot> {
        self.observed.cells.values_mut().nth(cell).unwrap().slots.values_mut()
    }

    fn replicas(&mut self, cell: usize) -> impl Iterator<Item = &mut ReplicaStatus> {
        self.slots(cell).filter_map(|slot| slot.status.as_mut())
    }

    fn leader(&mut self, cell: usize) -> &mut ReplicaStatus {
        self.replicas(cell).next().unwrap()
    }

    fn load(&mut self, cell: usize) -> &mut RangeLoad {
        &mut self.leader(cell).loads[0]
    }

    fn capacity(&self) -> Capacity {
        assess(&self.desired, &self.observed, TARGET).unwrap()
    }

    /// Percent used, the bound, and the cells needed.
    fn summary(&self) -> (u32, Resource, u32) {
        let Capacity { used, bound_by, cells_needed, .. } = self.capacity();
        ((used * 100.0).round() as u32, bound_by, cells_needed)
    }
}

#[test]
fn the_fullest_cell_is_shown_and_the_total_load_decides_how_many_are_needed() {
    let mut cluster = Cluster::of(3);
    assert_eq!(cluster.summary(), (0, Resource::Messages, 1));
    cluster.load(1).millimessages_per_s = 900_000;
    assert_eq!((cluster.summary(), cluster.capacity().cell.as_str()), ((90, Resource::Messages, 2), "c1"));
    (0..3).for_each(|cell| cluster.load(cell).millimessages_per_s = 800_000);
    assert_eq!(cluster.summary(), (80, Resource::Messages, 3));
    assert_eq!(assess(&cluster.desired, &cluster.observed, 0.5).unwrap().cells_needed, 5);
}

#[test]
fn the_spec_replaces_each_measured_limit() {
    let mut cluster = Cluster::of(1);
    *cluster.load(0) = RangeLoad { millimessages_per_s: 100_000, sessions: 30, bytes: GB, ..*cluster.load(0) };
    cluster.desired.capacity.messages_per_s = NonZeroU32::new(100);
    assert_eq!(cluster.summary(), (100, Resource::Messages, 2));
    cluster.desired.capacity.connections = NonZeroU32::new(15);
    assert_eq!(cluster.summary(), (200, Resource::Connections, 3));
    cluster.desired.capacity.bytes = NonZeroU64::new(GB / 4);
    assert_eq!(cluster.summary(), (400, Resource::Disk, 5));
}

#[test]
fn two_replicas_must_hold_the_connections_of_three_and_a_failure_changes_nothing() {
    let mut cluster = Cluster::of(1);
    cluster.replicas(0).for_each(|replica| replica.connections = 600);
    assert_eq!(cluster.summary(), (90, Resource::Connections, 2));
    cluster.slots(0).last().unwrap().status = None;
    cluster.replicas(0).for_each(|replica| replica.connections = 900);
    assert_eq!(cluster.summary(), (90, Resource::Connections, 2));
}

#[test]
fn sessions_through_gateways_take_memory_and_no_descriptors() {
    let mut cluster = Cluster::of(1);
    cluster.load(0).sessions = costs::SESSIONS_PER_CELL / 2;
    assert_eq!(cluster.summary(), (50, Resource::Connections, 1));
    let needed = u64::from(costs::SESSIONS_PER_CELL / 2) * costs::SESSION_BYTES;
    cluster.replicas(0).last().unwrap().capacity.session_memory_bytes = NonZeroU64::new(needed);
    assert_eq!(cluster.summary(), (100, Resource::Memory, 2));
}

#[test]
fn the_fullest_volume_bounds_the_disk_and_its_growth_gives_the_days() {
    let mut cluster = Cluster::of(1);
    cluster.load(0).bytes = 45 * GB;
    cluster.replicas(0).last().unwrap().space = Some(Space { used_bytes: 90 * GB, size_bytes: 100 * GB });
    assert_eq!((cluster.summary(), cluster.capacity().full_in_days), ((91, Resource::Disk, 2), None));
    let mut days = |growth| {
        cluster.replicas(0).last().unwrap().capacity.growth_bytes_per_day = Some(growth);
        cluster.capacity().full_in_days.map(f64::round)
    };
    assert_eq!([days(GB / 10), days(0), days(1)], [Some(46.0), None, None]);
}

#[test]
fn other_files_on_a_shared_disk_need_no_further_cell() {
    let mut cluster = Cluster::of(2);
    for cell in 0..2 {
        cluster.load(cell).bytes = GB;
        cluster.leader(cell).space = Some(Space { used_bytes: 100 * GB, size_bytes: 100 * GB });
    }
    assert_eq!(cluster.summary(), (100, Resource::Disk, 1));
    assert!(cluster.capacity().message.unwrap().starts_with("other files fill a disk of c0"));
}

#[test]
fn a_conversation_or_user_that_overloads_a_cell_alone_is_named_and_needs_no_further_cell() {
    let mut cluster = Cluster::of(1);
    let mut with = |rate: u64, spot, permille| {
        cluster.load(0).millimessages_per_s = rate * 1_000;
        cluster.leader(0).capacity.busiest = Some(Busiest { spot, permille });
        let Capacity { cells_needed, message, .. } = cluster.capacity();
        (cells_needed, message.map(|message| message.split(" (").next().unwrap().to_owned()))
    };
    let (group, user) = (HotSpot::Conversation(ConversationId::LAST), HotSpot::User(PlacementKey::new(7)));
    assert_eq!(with(3_000, group, 970), (1, Some("one conversation".into())));
    assert_eq!(with(2_000, user, 750), (2, Some("one user".into())), "the other users fill half a cell");
    assert_eq!(with(1_000, user, 700), (2, None), "it fits once the others have left");
    assert_eq!(with(10, group, 1_000), (1, None));
}

#[test]
fn replicas_of_an_older_release_get_the_benchmarks_limits() {
    let mut cluster = Cluster::of(1);
    cluster.replicas(0).for_each(|replica| replica.capacity = CapacityReport::default());
    cluster.load(0).millimessages_per_s = u64::from(costs::MESSAGES_PER_S) * 500;
    assert_eq!(cluster.summary(), (50, Resource::Messages, 1));
}

#[test]
fn the_result_is_incomplete_while_a_cell_is_unresponsive_or_measuring() {
    let mut cluster = Cluster::of(2);
    assert!(cluster.capacity().is_complete);
    cluster.leader(0).measuring = true;
    assert!(!cluster.capacity().is_complete);
    cluster.leader(0).serving = false;
    assert!(!cluster.capacity().is_complete);
    cluster.leader(1).serving = false;
    assert_eq!(assess(&cluster.desired, &cluster.observed, TARGET), None);
}
