//! inotify reports the same events as on Linux.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::Duration;

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use crate::harness::Transcript;

subjects![each_change_has_its_events, a_read_waits_for_an_event];

fn each_change_has_its_events(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::create_dir("folder")?;
    let watcher = Inotify::init(InitFlags::IN_NONBLOCK)?;
    log.value(watcher.add_watch("missing", AddWatchFlags::IN_CREATE));
    let watch = watcher.add_watch("folder", AddWatchFlags::IN_ALL_EVENTS)?;
    fs::write("folder/a", "first")?;
    File::options().write(true).open("folder/a")?.write_at(b"F", 0)?;
    fs::read("folder/a")?;
    fs::rename("folder/a", "folder/b")?;
    fs::remove_file("folder/b")?;
    log.value([watcher.rm_watch(watch), watcher.rm_watch(watch)]);
    let mut previous_cookie = 0;
    for event in watcher.read_events()? {
        log.value((event.wd, event.mask, event.name, event.cookie == previous_cookie));
        previous_cookie = event.cookie;
    }
    log.value(watcher.read_events().err());
    Ok(())
}

fn a_read_waits_for_an_event(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let watcher = Inotify::init(InitFlags::empty())?;
    watcher.add_watch(".", AddWatchFlags::IN_CREATE)?;
    let creator = thread::spawn(|| {
        thread::sleep(Duration::from_millis(20));
        fs::create_dir("new")
    });
    log.value(&watcher.read_events()?[0].name);
    creator.join().unwrap()
}
