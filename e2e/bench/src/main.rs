//! `load`: every benchmark, and checked load for a running cluster. It exits with 1 if a guarantee was violated, and with 2
//! if the run could not be carried out.

mod cases;
mod cli;
mod compare;

use std::process::ExitCode;

use clap::Parser;

fn main() -> ExitCode {
    match cli::run(cli::Arguments::parse()) {
        Ok(cli::Verdict::Passed) => ExitCode::SUCCESS,
        Ok(cli::Verdict::Failed) => ExitCode::from(1),
        Err(error) => {
            eprintln!("load: {error:#}");
            ExitCode::from(2)
        }
    }
}
