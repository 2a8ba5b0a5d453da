//! Each fault of a disk has its effect.

use std::fs::{self, File};
use std::io::{ErrorKind, Result, Write};

use seedbed::RandomKind;
use seedbed::tokio::{CrashLoss, CrashMoment, Fault, RandomFaults, Sim, sometimes};

use crate::support::{add_hosts, ms};

const FILE: &str = "/data/file";
const SIZE: usize = 4096;

async fn store(byte: u8) -> Result<()> {
    let mut file = File::options().create(true).write(true).truncate(false).open(FILE)?;
    file.write_all(&[byte; SIZE])?;
    file.sync_all()?;
    File::open("/data")?.sync_all()
}

async fn load() -> Result<Vec<u8>> {
    fs::read(FILE)
}

#[seedbed::test(seeds = 2)]
async fn acknowledged_writes_are_damaged(sim: Sim) -> Result<()> {
    add_hosts(sim, &["lost", "torn", "misdirected", "spared"]);
    for (host, fault) in [
        ("lost", Fault::lost_writes("lost", 1.0).files(FILE)),
        ("torn", Fault::torn_writes("torn", 1.0)),
        ("misdirected", Fault::misdirected_writes("misdirected", 1.0)),
        ("spared", Fault::lost_writes("spared", 1.0).files("/other").optional()),
    ] {
        sim.client(host, store(1)).await?;
        sim.inject(fault);
        sim.client(host, store(2)).await?;
        sim.bounce(host);
        assert_eq!(sim.client(host, load()).await? == [2; SIZE], host == "spared", "{host}");
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn calls_fail(sim: Sim) -> Result<()> {
    add_hosts(sim, &["a"]);
    let full = sim.inject(Fault::disk_full("a", 100));
    assert_eq!(sim.client("a", store(1)).await.unwrap_err().kind(), ErrorKind::StorageFull);
    full.end();
    for fault in [Fault::write_errors("a", 1.0), Fault::failed_sync("a", 1.0)] {
        sim.inject(fault.times(1));
        assert!(sim.client("a", store(1)).await.is_err());
        sim.client("a", store(1)).await?;
    }
    sim.bounce("a");
    sim.inject(Fault::read_errors("a", 1.0).times(1).sticky());
    assert!(sim.client("a", load()).await.is_err() && sim.client("a", load()).await.is_err());
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn bits_rot(sim: Sim) -> Result<()> {
    sim.client("a", store(0)).await?;
    sim.inject(Fault::bit_rot("a", 1).files(FILE));
    sim.bounce("a");
    assert_eq!(sim.client("a", load()).await?.into_iter().map(u8::count_ones).sum::<u32>(), 1);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn syncs_take_longer(sim: Sim) -> Result<()> {
    add_hosts(sim, &["a"]);
    for fault in [Fault::disk_stuck("a").lasting(ms(700)), Fault::disk_slow("a", ms(700))] {
        let start = sim.elapsed();
        sim.inject(fault);
        sim.client("a", store(1)).await?;
        assert!(sim.elapsed() - start >= ms(700));
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_crash_loses_the_chosen_data(sim: Sim) -> Result<()> {
    sim.client("a", store(1)).await?;
    sim.client("a", async { fs::write(FILE, [2]) }).await?;
    for (loss, first_byte) in
        [(CrashLoss::Nothing, Some(2)), (CrashLoss::Strict, Some(1)), (CrashLoss::Everything, None)]
    {
        sim.inject(Fault::crash("a").losing(loss));
        sim.restart("a");
        assert_eq!(sim.client("a", load()).await.ok().map(|bytes| bytes[0]), first_byte);
    }
    Ok(())
}

#[seedbed::test(seeds = 5)]
async fn a_crash_waits_for_a_write(sim: Sim) {
    add_hosts(sim, &["a"]);
    sim.inject(Fault::crash("a").at(CrashMoment::Write).lasting(ms(10)));
    sim.sleep(ms(100)).await;
    assert!(sim.is_up("a"));
    assert!(sim.client("a", store(1)).unless_crashed().await.is_none());
    sometimes!(sim.client("a", load()).await.is_err(), "the file is lost");
}

#[seedbed::test(seeds = 3, disk_latency = "40ms", disk_capacity = "64KiB", file_system = "ext4")]
async fn options_configure_the_disks(sim: Sim) -> Result<()> {
    sim.client("a", async { File::create(FILE)?.sync_all() }).await?;
    assert!(sim.elapsed() >= ms(40));
    sim.inject(Fault::crash("a").losing(CrashLoss::Strict).lasting(ms(1)));
    sim.client("a", load()).await?;
    assert!(sim.client("a", async { fs::write(FILE, [1; 100_000]) }).await.is_err());
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_server_may_exit_after_a_disk_error(sim: Sim) -> Result<()> {
    sim.host("a", || async { Ok(store(1).await?) });
    sim.inject(Fault::write_errors("a", 1.0).times(1));
    sim.sleep(ms(3000)).await;
    assert_eq!(sim.client("a", load()).await?, [1; SIZE]);
    Ok(())
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "Input/output error")]
async fn a_client_may_not(sim: Sim) {
    sim.client("a", async { store(1).await.unwrap() });
    sim.inject(Fault::write_errors("a", 1.0));
}

#[seedbed::test(seeds = 3)]
async fn faults_hit_the_chosen_bytes(sim: Sim) -> Result<()> {
    sim.client("a", store(0)).await?;
    let three_writes = async {
        let mut file = File::options().write(true).open(FILE)?;
        (1..=3).try_for_each(|byte| file.write_all(&[byte; SIZE]))
    };
    sim.client("a", three_writes).await?;
    sim.inject(Fault::crash("a").losing_only(&[2])).end();
    sim.inject(Fault::bit_rot("a", 1).bytes(7..8));
    sim.bounce("a");
    let bytes = sim.client("a", load()).await?;
    assert_eq!([bytes[0], bytes[SIZE], bytes[2 * SIZE]], [0, 2, 3]);
    assert_eq!(bytes[7].count_ones(), 1);
    Ok(())
}

#[seedbed::test(seeds = 1, disk_latency = "10ms")]
async fn a_factor_multiplies_the_latency(sim: Sim) -> Result<()> {
    add_hosts(sim, &["a"]);
    sim.inject(Fault::disk_slow_by_factor("a", 100.0));
    sim.client("a", store(1)).await?;
    assert!(sim.elapsed() >= ms(1000));
    Ok(())
}

#[seedbed::test(seeds = 5)]
async fn random_crashes_lose_the_chosen_data(sim: Sim) -> Result<()> {
    sim.client("a", async { fs::write(FILE, [1]) }).await?;
    let crash = RandomFaults::new().kinds([RandomKind::Crash]).on("a").count(1..=1).during(ms(9));
    sim.inject(crash.losing([CrashLoss::Strict]).at([]));
    sim.sleep(ms(10)).await;
    assert!(sim.client("a", load()).await.is_err());
    Ok(())
}
