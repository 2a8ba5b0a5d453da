//! The site of the documents. `cargo xtask audit browser/site` builds it, and sets `SITE` to its
//! folder.

use std::path::{Path, PathBuf};

use walkdir::WalkDir;

use crate::browser::chromium::Browser;
use crate::browser::scratch;

const PHONE: u32 = 375;
const LAPTOP: u32 = 1280;

fn start(name: &str) -> (PathBuf, Browser) {
    let site = std::env::var_os("SITE").expect("SITE names the folder of the built site");
    (site.into(), Browser::start(&scratch(name)))
}

/// Whether this file is a chapter. The others are the pages of runs, and mdBook's own.
fn is_chapter(site: &Path, file: &Path) -> bool {
    let source = file.strip_prefix(site).unwrap().with_extension("md");
    file.extension().is_some_and(|extension| extension == "html")
        && Path::new(crate::browser::ROOT).join("docs").join(source).is_file()
}

#[test]
#[ignore = "needs chromium and mdBook: run `cargo xtask audit browser/site`"]
fn each_page_fits_a_phone_and_shows_its_pictures() {
    let (site, mut browser) = start("site-pages");
    browser.resize(PHONE);
    let files = WalkDir::new(&site).into_iter().map(|entry| entry.unwrap().into_path());
    let pages = Vec::from_iter(files.filter(|file| is_chapter(&site, file)));
    assert!(pages.len() > 30);
    for page in pages {
        browser.open(&page, "");
        let overflow = browser.eval("$('main').scrollWidth - $('main').clientWidth");
        assert_eq!(overflow, 0, "{} is too wide", page.display());
        let missing = browser.eval("$$('main img').filter((image) => !image.naturalWidth).length");
        assert_eq!(missing, 0, "{} lacks a picture", page.display());
    }
}

#[test]
#[ignore = "needs chromium and mdBook: run `cargo xtask audit browser/site`"]
fn a_reader_opens_an_answer_and_steps_through_a_run() {
    let (site, mut browser) = start("site-reader");
    for width in [PHONE, LAPTOP] {
        browser.resize(width);
        browser.open(&site.join("course/raft.html"), "");
        assert_eq!(browser.text("details p"), "");
        browser.eval("$('summary').click()");
        assert_ne!(browser.text("details p"), "");

        let link = browser.eval("$('.step-through').getAttribute('href')");
        browser.open(&site.join("course").join(link.as_str().unwrap()), "");
        let before = browser.text("body");
        browser.press("ArrowLeft");
        assert_ne!(browser.text("body"), before);
    }
}
