//! Files without faults. The conformance suite compares these calls with the real kernel.

use std::fs::{self, File, OpenOptions};
use std::io::ErrorKind::{AlreadyExists, DirectoryNotEmpty, InvalidInput, NotFound, UnexpectedEof};
use std::io::{Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, symlink};
use std::path::Path;

use seedbed::tokio::{Result, Sim};
use tokio::io::AsyncWriteExt;

use super::{SECOND, error_of};

fn open_with(flags: i32) -> std::io::Result<File> {
    OpenOptions::new().read(true).write(true).custom_flags(flags | libc::O_CREAT).open("/file")
}

fn names_in(folder: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}

#[seedbed::test(seeds = 2)]
async fn each_host_has_its_own_contents(sim: Sim) -> Result {
    let mut file = File::create_new("/file")?;
    assert_eq!(error_of(File::create_new("/file")), AlreadyExists);
    file.write_all_at(b"23456", 2)?;
    file.try_clone()?.write_all_at(b"x", 3)?;
    file.seek(SeekFrom::End(-2))?;
    file.write_all(b"y")?;
    file.set_len(6)?;
    file.set_len(7)?;
    open_with(libc::O_APPEND)?.write_all(b"z")?;
    assert_eq!(error_of(file.read_exact_at(&mut [0; 8], 1)), UnexpectedEof);
    assert_eq!(fs::copy("/file", "/copy")?, 8);
    assert_eq!(File::create("/file")?.metadata()?.len(), 0);

    sim.client("other", async { fs::write("/copy", "other") }).await?;
    assert_eq!(fs::read_to_string("/copy")?.replace('\0', "."), "..2x4y.z");
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn folders_hold_names() -> Result {
    assert_eq!(error_of(fs::create_dir("/top/inner")), NotFound);
    fs::create_dir_all("/top/inner/deepest")?;
    for name in ["a", "b", "c"] {
        fs::write(format!("/top/{name}"), name)?;
    }
    fs::rename("/top/a", "/top/b")?;
    fs::rename("/top/c", "/top/d")?;
    fs::remove_file("/top/d")?;
    assert_eq!(names_in("/top")?, ["b", "inner"]);
    assert_eq!(fs::read("/top/b")?, b"a");
    assert_eq!(error_of(fs::remove_dir("/top/inner")), DirectoryNotEmpty);
    fs::remove_dir("/top/inner/deepest")?;
    for folder in ["/top/inner", "/top"] {
        fs::remove_dir_all(folder)?;
        assert_eq!(error_of(fs::remove_dir_all(folder)), NotFound);
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn links_lead_to_files() -> Result {
    fs::write("/file", "text")?;
    fs::hard_link("/file", "/twin")?;
    assert_eq!(fs::metadata("/file")?.nlink(), 2);
    symlink("/twin", "/data/new")?;
    fs::rename("/data/new", "/data/near")?;
    symlink("near", "/data/far")?;
    assert_eq!(fs::canonicalize("/tmp/../data/./far")?, Path::new("/twin"));
    assert_eq!(fs::read("/data/far")?, b"text");
    assert_eq!(names_in("/data")?, ["far", "near"]);

    fs::remove_file("/data/near")?;
    assert!(fs::exists("/twin")? && !fs::exists("/data/far")?);
    assert_eq!(error_of(fs::remove_dir("/data")), DirectoryNotEmpty);
    symlink("far", "/data/near")?;
    assert_eq!(fs::canonicalize("/data/far").unwrap_err().raw_os_error(), Some(libc::ELOOP));
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn metadata_has_kinds_modes_and_times(sim: Sim) -> Result {
    let file = open_with(libc::O_NOATIME)?;
    let first = file.metadata()?;
    assert_eq!((first.mode(), first.created()?), (0o100_644, first.modified()?));
    sim.sleep(SECOND).await;
    fs::create_dir("/folder")?;
    symlink("/file", "/link")?;
    OpenOptions::new().write(true).create_new(true).mode(0o600).open("/key")?;
    for (path, mode) in [("/folder", 0o40_755), ("/link", 0o120_777), ("/key", 0o100_600)] {
        assert_eq!(fs::symlink_metadata(path)?.mode(), mode);
        assert!(fs::symlink_metadata(path)?.created()? > first.created()?);
    }

    let changes: [(&str, &dyn Fn() -> std::io::Result<()>); 4] = [
        ("/file", &|| file.write_all_at(b"text", 0)),
        ("/file", &|| file.set_len(1)),
        ("/folder", &|| fs::write("/folder/new", "")),
        ("/folder", &|| fs::remove_file("/folder/new")),
    ];
    for (path, change) in changes {
        let before = fs::metadata(path)?;
        sim.sleep(SECOND).await;
        change()?;
        assert!(fs::metadata(path)?.modified()? > before.modified()?);
        assert_eq!(fs::metadata(path)?.created()?, before.created()?);
    }
    file.read_exact_at(&mut [0], 0)?;
    assert_eq!(file.metadata()?.accessed()?, first.accessed()?);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn direct_io_needs_alignment() -> Result {
    #[repr(align(4096))]
    struct Page([u8; 4096]);

    let (direct, buffered) = (open_with(libc::O_DIRECT)?, open_with(0)?);
    let mut page = Page([1; 4096]);
    for length in [512, 4096] {
        direct.write_all_at(&page.0[..length], 0)?;
        direct.read_exact_at(&mut page.0[..length], 0)?;
    }
    for (range, offset) in [(0..500, 0), (0..512, 12), (12..524, 0)] {
        let buffer = &mut page.0[range];
        assert_eq!(error_of(direct.write_at(buffer, offset)), InvalidInput);
        assert_eq!(error_of(direct.read_at(buffer, offset)), InvalidInput);
        buffered.write_all_at(buffer, offset)?;
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn threads_and_tokio_share_the_disk(sim: Sim) -> Result {
    let start = sim.elapsed();
    tokio::fs::create_dir_all("/top/inner").await?;
    let mut file = tokio::fs::File::create("/top/first").await?;
    file.write_all(b"tokio!").await?;
    file.set_len(5).await?;
    let mut file = file.into_std().await;
    let worker = std::thread::spawn(move || {
        file.seek(SeekFrom::End(0))?;
        file.write_all(b", thread")?;
        file.sync_all()?;
        fs::rename("/top/first", "/top/second")
    });
    worker.join().unwrap()?;
    tokio::fs::copy("/top/second", "/copy").await?;
    tokio::fs::remove_dir_all("/top").await?;
    assert!(!tokio::fs::try_exists("/top").await?);
    assert_eq!(tokio::fs::read("/copy").await?, b"tokio, thread");
    assert!(sim.elapsed() - start < SECOND);
    Ok(())
}

#[seedbed::test(seeds = 2, disk_latency = "1s")]
async fn reads_and_syncs_take_the_latency(sim: Sim) -> Result {
    let server = async move {
        let mut file = tokio::fs::File::from(open_with(libc::O_SYNC)?);
        let start = sim.elapsed();
        file.write_all(b"text").await?;
        file.flush().await?;
        assert!(sim.elapsed() - start >= SECOND);
        tokio::fs::read("/file").await?;
        // The host's clock shows the time of a read from its next step on.
        sim.sleep(SECOND / 1000).await;
        assert!(sim.elapsed() - start >= 2 * SECOND);
        Ok(())
    };
    sim.try_client("server", server).await
}
