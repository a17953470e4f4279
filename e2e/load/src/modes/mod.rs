//! The modes of `load` besides `chat`: amended messages, failover reports, large groups, history pages, idle sessions,
//! presence and resumes.

pub mod amend;
pub mod failover;
pub mod group;
pub mod history;
pub mod idle;
pub mod presence;
pub mod resume;
