//! Builds the project's images from static binaries, without Docker.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use tokio::process::Command;

use crate::cluster::{root, run};

/// Binary, image and tag. The second `cell` is the target of upgrades.
const IMAGES: [(&str, &str, &str); 4] = [
    ("operator", "chatcells/operator", env!("CARGO_PKG_VERSION")),
    ("cell", "chatcells/cell", env!("CARGO_PKG_VERSION")),
    ("cell", "chatcells/cell", "next"),
    ("load", "chatcells/load", "test"),
];

/// The images of the previous release.
const OLD_IMAGES: [(&str, &str, &str); 2] =
    [("operator", "chatcells/operator", "old"), ("cell", "chatcells/cell", "old")];

/// Returns the archives.
pub(crate) async fn build() -> anyhow::Result<Vec<String>> {
    let folder = PathBuf::from(chatctl()?).parent().context("CHATCTL has a folder")?.to_path_buf();
    build_from(&folder, &IMAGES).await
}

/// Returns the archives of the previous release.
pub(crate) async fn build_old() -> anyhow::Result<Vec<String>> {
    let folder = std::env::var("OLD_BINARIES").context("OLD_BINARIES is not set: run `./test upgrade`")?;
    build_from(Path::new(&folder), &OLD_IMAGES).await
}

async fn build_from(folder: &Path, images: &[(&str, &str, &str)]) -> anyhow::Result<Vec<String>> {
    let archives = std::env::temp_dir().join("chatcells-images");
    std::fs::create_dir_all(&archives)?;
    let mut built = Vec::new();
    for &(name, image, tag) in images {
        let (binary, archive) = (folder.join(name), archives.join(format!("{}-{tag}.tar", image.replace('/', "-"))));
        ensure!(binary.exists(), "failed to build {image}:{tag}: {} is missing", binary.display());
        // Binaries are stripped, because each node unpacks them.
        let small = archives.join(name);
        let mut command = Command::new("strip");
        command.arg("--strip-debug").arg("-o").arg(&small).arg(binary);
        run(command, "strip", "").await?;
        let mut command = Command::new(root().join("images/image.sh"));
        command.arg("-o").arg(&archive).args([image, tag]).arg(small);
        run(command, "image.sh", "").await?;
        built.push(archive.display().to_string());
    }
    Ok(built)
}

/// The path of the `chatctl` under test. The other programs are in the same directory.
pub(crate) fn chatctl() -> anyhow::Result<String> {
    std::env::var("CHATCTL").context("CHATCTL names no `chatctl`: run ./test, or set it")
}
