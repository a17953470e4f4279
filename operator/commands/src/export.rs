//! `users export`: writes a [`cell_admin::users::Export`] to a file, and shows its progress.

use std::io::Stdout;

use anyhow::Context;
use cell_admin::users::lines::Counts;
use cell_admin::users::{Export, Output};
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;

use crate::cli::ExportArgs;
use crate::file::{Writer, summary};
use crate::homes::{Cells, Homes};
use crate::search::search;

pub(super) async fn export(homes: Homes<impl Cells>, args: &ExportArgs) -> anyhow::Result<()> {
    let output = ToFile { file: Writer::create(&args.out)?, progress: Progress::to_stdout() };
    let mut export = Export::new(homes.cells.cluster(), &args.user, crate::now(), homes, output);
    let written = run(&mut export, args).await;
    export.output.progress.close()?;
    let counts =
        written.with_context(|| format!("{} is incomplete; delete it and export again", args.out.display()))?;
    export.output.file.close()?;
    print_line(format_args!("exported: {}, into {}", summary(counts), args.out.display()))?;
    Ok(())
}

async fn run(export: &mut Export<'_, Homes<impl Cells>, ToFile>, args: &ExportArgs) -> anyhow::Result<Counts> {
    export.add_listed().await?;
    if args.search {
        for known in search(&mut export.leaders, &args.user, &mut export.output.progress).await? {
            export.add_search_result(&known).await?;
        }
    }
    export.finish().await
}

struct ToFile {
    file: Writer,
    progress: Progress<Stdout>,
}

impl Output<anyhow::Error> for ToFile {
    async fn write(&mut self, lines: Vec<u8>) -> anyhow::Result<()> {
        self.file.write(&lines)
    }

    fn progress(&mut self, counts: Counts) -> anyhow::Result<()> {
        Ok(self.progress.draw(&summary(counts), &crate::milestone(counts.conversations))?)
    }
}
