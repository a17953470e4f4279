//! A sync that fails on a real file system. The process ends then; the next one trusts what it reads and has synced.

use cell_raft::seams::Volume;
use cell_server::os::volume::FolderVolume;
use e2e_faults::{ThinDisk, may_administer};

const LEN: usize = 64 << 10;

#[tokio::test]
async fn after_a_failed_sync_the_next_start_reads_only_what_is_on_the_disk() -> anyhow::Result<()> {
    if !may_administer("a thin disk") {
        return Ok(());
    }
    let folder = tempfile::Builder::new().prefix("chatcells-thin-").tempdir()?;
    let disk = ThinDisk::mount(folder.path())?;
    let start = || FolderVolume::open(disk.folder())?.open("log.entries");
    let found = || {
        let (file, mut bytes) = (start()?, vec![0; LEN]);
        file.sync_data()?;
        file.read(0, &mut bytes)?;
        anyhow::Ok(bytes.iter().rposition(|byte| *byte != 0))
    };

    let file = start()?;
    file.write(0, &vec![0; LEN])?;
    file.sync_data()?;
    disk.exhaust()?;
    file.write(0, &vec![7; LEN])?;
    file.sync_data().expect_err("the device has no room");
    drop(file);

    disk.replenish()?;
    let trusted = found()?;
    disk.remount().await?;
    assert_eq!(found()?, trusted, "the last byte that is not zero");
    Ok(())
}
