//! The cache. An image appears there with one `rename`, after all its digests have matched.

mod stream;
mod tree;

use std::cell::Cell;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

use seedbed_sim::codec;
use tar::Archive;

use self::stream::LayerStream;
use self::tree::Tree;
use crate::{Image, Layer, UnpackedImage, within};

/// The number changes with the format of an entry.
const IMAGES_FOLDER: &str = "images-1";
const ROOT_FOLDER: &str = "root";
const OWNERS_FILE: &str = "owners";

/// An image may take this much space, plus a multiple of the stored size of its largest layer.
const FREE_BYTES: u64 = 2 << 30;
const EXPANSION_MAX: u64 = 100;
/// The limit for the headers of one entry, which `tar` reads into memory.
const HEADER_BYTES_MAX: u64 = 1 << 20;

pub(crate) fn into_cache(image: &Image, cache: &Path) -> io::Result<UnpackedImage> {
    let images = std::path::absolute(cache)?.join(IMAGES_FOLDER);
    let folder = images.join(image.digest.replace(':', "-"));
    if !folder.exists() {
        fs::create_dir_all(&images)?;
        let lock = File::create(folder.with_extension("lock"))?;
        lock.lock()?;
        if !folder.exists() {
            let partial = folder.with_extension("partial");
            // An interrupted process may have left it.
            let _ = fs::remove_dir_all(&partial);
            fill(&partial, image).inspect_err(|_| _ = fs::remove_dir_all(&partial))?;
            rustix::fs::syncfs(&lock)?;
            fs::rename(partial, &folder)?;
        }
    }
    let advice = format!("remove the damaged folder {}", folder.display());
    let owners = fs::read(folder.join(OWNERS_FILE)).map_err(within(&advice))?;
    Ok(UnpackedImage {
        digest: image.digest.clone(),
        config: image.config.clone(),
        root: folder.join(ROOT_FOLDER),
        owners: Arc::new(codec::decode(&owners).map_err(within(&advice))?),
    })
}

fn fill(folder: &Path, image: &Image) -> io::Result<()> {
    // An image has folders such as `/tmp`, which other users must not reach.
    DirBuilder::new().mode(0o700).create(folder)?;
    let mut largest = 0;
    for layer in &image.layers {
        largest = image.store.member(&layer.member)?.limit().max(largest);
    }
    let space = largest.saturating_mul(EXPANSION_MAX).saturating_add(FREE_BYTES);
    let mut tree = Tree::create(folder.join(ROOT_FOLDER), space)?;
    for (layer, number) in image.layers.iter().zip(1..) {
        apply(image, layer, &mut tree).map_err(within(format!("layer {number}")))?;
    }
    let mut owners = Vec::new();
    codec::encode_into(&tree.finish()?, &mut owners);
    fs::write(folder.join(OWNERS_FILE), owners)
}

fn apply(image: &Image, layer: &Layer, tree: &mut Tree) -> io::Result<()> {
    let allowance = Cell::new(HEADER_BYTES_MAX);
    let mut stream = LayerStream::new(image.store.member(&layer.member)?, &allowance)?;
    tree.begin_layer();
    for entry in Archive::new(&mut stream).entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        allowance.set(entry.size());
        tree.apply(&name, &mut entry).map_err(within(format_args!("{name:?}")))?;
        allowance.set(HEADER_BYTES_MAX);
    }
    stream.verify(&layer.diff_id)
}
