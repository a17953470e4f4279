//! A sync fails on a real file system, which makes the process exit. The next process trusts the data that it has read
//! and synced.

use cell_raft::seams::Volume;
use cell_server::process::os::volume::FolderVolume;
use e2e_kit::ThinDisk;

const LEN: usize = 64 << 10;
const LOG: &str = "log.entries";

#[tokio::test]
async fn after_a_failed_sync_the_next_start_reads_only_what_is_on_the_disk_as_root() -> anyhow::Result<()> {
    fail_a_sync("state.redb").await?;
    fail_a_sync(LOG).await
}

async fn fail_a_sync(name: &str) -> anyhow::Result<()> {
    let folder = tempfile::Builder::new().prefix("chatcells-thin-").tempdir()?;
    let disk = ThinDisk::mount(folder.path())?;
    let start = || {
        let volume = FolderVolume::open(disk.folder())?;
        if name == LOG { volume.open_log(name) } else { volume.open(name) }
    };
    let last_nonzero = || {
        let (file, mut bytes) = (start()?, vec![0; LEN]);
        file.sync_data()?;
        file.read(0, &mut bytes)?;
        anyhow::Ok(bytes.iter().rposition(|byte| *byte != 0))
    };

    let file = start()?;
    file.write(0, &vec![0; LEN])?;
    file.sync_data()?;
    disk.exhaust()?;
    file.write(0, &vec![7; LEN]).and_then(|()| file.sync_data()).expect_err("the device has no room");
    drop(file);

    disk.replenish()?;
    let trusted = last_nonzero()?;
    disk.remount().await?;
    assert_eq!(last_nonzero()?, trusted, "the last byte of {name} that is not zero");
    Ok(())
}
