//! The `sim` binary. See `cargo sim --help`.

#[cfg(simulation)]
mod cli;

#[cfg(simulation)]
fn main() -> anyhow::Result<std::process::ExitCode> {
    cli::run()
}

#[cfg(not(simulation))]
fn main() {
    eprintln!("this build holds no simulation: run it with `cargo sim`");
    std::process::exit(2);
}
