//! A replica's capacity report on the wire.

use std::num::{NonZeroU32, NonZeroU64};

use cell_types::{Busiest, CapacityReport, HotSpot, PlacementKey};

use crate::field::{Error, parse};
use crate::wire;

impl From<CapacityReport> for wire::CapacityReport {
    fn from(report: CapacityReport) -> Self {
        let (busiest_conversation, busiest_user_key) = match report.busiest.map(|busiest| busiest.spot) {
            Some(HotSpot::Conversation(id)) => (Some(id.to_string()), None),
            Some(HotSpot::User(key)) => (None, Some(key.get())),
            None => (None, None),
        };
        Self {
            messages_per_s_max: report.messages_per_s_max.map_or(0, NonZeroU32::get),
            connections_max: report.connections_max.map_or(0, NonZeroU32::get),
            session_memory_bytes: report.session_memory_bytes.map_or(0, NonZeroU64::get),
            growth_bytes_per_day: report.growth_bytes_per_day,
            busiest_conversation,
            busiest_user_key,
            busiest_permille: report.busiest.map_or(0, |busiest| busiest.permille),
        }
    }
}

impl TryFrom<wire::CapacityReport> for CapacityReport {
    type Error = Error;

    fn try_from(report: wire::CapacityReport) -> Result<Self, Error> {
        let conversation = report.busiest_conversation.map(|id| parse("busiest_conversation", &id)).transpose()?;
        let user = report.busiest_user_key.map(PlacementKey::new);
        let spot = conversation.map(HotSpot::Conversation).or(user.map(HotSpot::User));
        Ok(Self {
            messages_per_s_max: NonZeroU32::new(report.messages_per_s_max),
            connections_max: NonZeroU32::new(report.connections_max),
            session_memory_bytes: NonZeroU64::new(report.session_memory_bytes),
            growth_bytes_per_day: report.growth_bytes_per_day,
            busiest: spot.map(|spot| Busiest { spot, permille: report.busiest_permille.min(1_000) }),
        })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::ConversationId;

    use super::*;

    #[test]
    fn an_absent_report_reads_as_unknown() {
        assert_eq!(wire::CapacityReport::default().try_into(), Ok(CapacityReport::default()));
    }

    #[test]
    fn a_report_survives_the_wire() {
        for spot in [HotSpot::Conversation(ConversationId::LAST), HotSpot::User(PlacementKey::new(0))] {
            let report = CapacityReport {
                messages_per_s_max: NonZeroU32::new(1),
                connections_max: NonZeroU32::new(2),
                session_memory_bytes: NonZeroU64::new(3),
                growth_bytes_per_day: Some(0),
                busiest: Some(Busiest { spot, permille: 5 }),
            };
            assert_eq!(wire::CapacityReport::from(report).try_into(), Ok(report));
        }
    }
}
