//! The tests of the simulator, in one program.
#![cfg(simulation)]

mod backend;
mod cold;
mod every_step;
mod gateways;
mod kept_plans;
mod limits;
mod many_cells;
mod mixed_levels;
mod operated;
mod planted_bugs;
mod restores;
mod same_seed;
mod scaled;
mod several_cells;
