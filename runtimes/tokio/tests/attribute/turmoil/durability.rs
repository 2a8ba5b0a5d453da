//! Files under power failures and disk faults.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};

use seedbed::tokio::{CrashLoss, Fault, Result, Sim, sometimes};

use super::error_of;

const LENGTH: usize = 2048;

#[derive(Clone, Copy)]
enum Call {
    Write,
    SyncAll,
    SyncData,
    SyncFolder,
}

/// Makes the calls on a new file, and crashes the host. Returns the length that survives.
async fn survivor(sim: Sim, calls: &'static [Call], loss: CrashLoss) -> Result<Option<usize>> {
    let path = format!("/data/{}", rand::random::<u64>());
    let read = tokio::fs::read(path.clone());
    let write = async move {
        let mut file = File::create(path)?;
        for call in calls {
            match call {
                Call::Write => file.write_all(&[1; LENGTH])?,
                Call::SyncAll => file.sync_all()?,
                Call::SyncData => file.sync_data()?,
                Call::SyncFolder => File::open("/data")?.sync_all()?,
            }
        }
        Ok(())
    };
    sim.try_client("server", write).await?;
    sim.inject(Fault::crash("server").losing(loss));
    sim.restart("server").await;
    Ok(sim.client("server", read).await.ok().map(|bytes| bytes.len()))
}

#[seedbed::test(seeds = 2)]
async fn only_synced_data_and_names_survive(sim: Sim) -> Result {
    use Call::{SyncAll, SyncData, SyncFolder, Write};
    let strict = |calls| survivor(sim, calls, CrashLoss::Strict);
    assert_eq!(strict(&[Write]).await?, None);
    assert_eq!(strict(&[Write, SyncAll]).await?, None);
    assert_eq!(strict(&[Write, SyncData]).await?, None);
    assert_eq!(strict(&[SyncFolder, Write, Write]).await?, Some(0));
    assert_eq!(strict(&[Write, SyncAll, SyncFolder]).await?, Some(LENGTH));
    assert_eq!(strict(&[Write, SyncData, SyncFolder, Write]).await?, Some(LENGTH));
    assert_eq!(survivor(sim, &[Write], CrashLoss::Nothing).await?, Some(LENGTH));
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn a_write_tears_between_sectors(sim: Sim) -> Result {
    let length = survivor(sim, &[Call::SyncFolder, Call::Write], CrashLoss::Torn).await?.unwrap();
    assert_eq!(length % 512, 0);
    sometimes!(0 < length && length < LENGTH, "a part survives");
    sometimes!(length == LENGTH, "the whole write survives");
    Ok(())
}

#[seedbed::test(seeds = 2, disk_capacity = "64KiB")]
async fn files_share_the_capacity(sim: Sim) -> Result {
    let write = |path, length| sim.client("server", tokio::fs::write(path, vec![1; length]));
    assert_eq!(error_of(write("/first", 70_000).await), ErrorKind::StorageFull);
    write("/first", 40_000).await?;
    assert_eq!(error_of(write("/second", 40_000).await), ErrorKind::StorageFull);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn writes_fail_at_the_given_rate(sim: Sim) -> Result {
    let server = async move {
        let mut file = File::create("/file")?;
        let mut count_errors = || (0..200).filter(|_| file.write_all(&[1]).is_err()).count();
        for (chance, expected) in [(0.5, 70..=130), (1.0, 200..=200)] {
            let fault = sim.inject(Fault::write_errors("server", chance));
            assert!(expected.contains(&count_errors()));
            fault.end();
            assert_eq!(count_errors(), 0);
        }
        Ok(())
    };
    sim.try_client("server", server).await
}

#[seedbed::test(seeds = 10)]
async fn bit_rot_changes_a_read(sim: Sim) -> Result {
    let write = async {
        fs::write("/data/file", [0; 64])?;
        File::open("/data/file")?.sync_all()?;
        File::open("/data")?.sync_all()?;
        io::Result::Ok(())
    };
    sim.client("server", write).await?;
    let rots = rand::random_bool(0.5);
    if rots {
        sim.inject(Fault::bit_rot("server", 1));
    }
    assert_eq!(sim.client("server", tokio::fs::read("/data/file")).await? != [0; 64], rots);
    sometimes!(rots, "a bit flips");
    sometimes!(!rots, "no bit flips");
    Ok(())
}
