//! Finds the programs of each service: on this machine, in a folder, or in an image.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use seedbed_commands::text::{shell_path, shell_word};
use seedbed_commands::{CommandError, Exit};
use seedbed_scenarios::format::imports::REFERENCE_START;
use seedbed_server::images::{Image, ImageConfig, ImageSource};

use super::ProjectFlags;
use crate::read::{Node, Project, Result, Scope, resolve};

/// The folder for exported images, beside the first Compose file.
const IMAGES: &str = ".seedbed/images";
pub(crate) const HOST_ROOT: &str = "host";

pub(super) struct Root {
    /// The value of `root` in the scenario.
    pub name: String,
    /// The defaults for a service. Only an image has any.
    pub config: ImageConfig,
}

impl Root {
    /// A relative path in `text` starts at the folder of `scope`.
    fn open(text: &str, scope: &Scope) -> std::result::Result<Root, String> {
        let folder = &scope.folder;
        if text == HOST_ROOT {
            return Ok(Root { name: text.to_owned(), config: ImageConfig::default() });
        }
        if ImageSource::has_transport(text) {
            let source = text.parse::<ImageSource>().map_err(|error| error.to_string())?;
            let path = resolve(folder, source.path());
            return Root::of_image(&source.with_path(path), scope);
        }
        let folder = resolve(folder, Path::new(text));
        if !folder.is_dir() {
            return Err(format!(
                "the root `{text}` is not a folder: use `host`, a folder, `oci:FOLDER:TAG`, \
                 `oci-archive:FILE` or `docker-archive:FILE`"
            ));
        }
        Ok(Root { name: folder.display().to_string(), config: ImageConfig::default() })
    }

    fn named_by(self, node: &Node) -> Root {
        Root { name: node.hide(&self.name), ..self }
    }

    fn of_image(source: &ImageSource, scope: &Scope) -> std::result::Result<Root, String> {
        scope.check_readable(source.path())?;
        let image = Image::open(source).map_err(|error| error.to_string())?;
        Ok(Root { name: source.to_string(), config: image.config })
    }
}

/// An image that the user exports with Docker.
struct Export {
    service: String,
    /// Its name for messages, in which imported values are masked.
    image: String,
    is_built: bool,
    file: PathBuf,
}

pub(super) struct RootFinder<'a> {
    project: &'a Project,
    flags: &'a ProjectFlags,
    exports: Vec<Export>,
}

impl<'a> RootFinder<'a> {
    pub fn new(project: &'a Project, flags: &'a ProjectFlags) -> RootFinder<'a> {
        RootFinder { project, flags, exports: Vec::new() }
    }

    /// A missing image gets a placeholder, so that all other errors come before its export.
    pub fn find(&mut self, name: &str, service: &Node) -> Result<Root> {
        let own = service.get("x-seedbed.root");
        if let (None, Some(root)) = (own, &self.flags.root) {
            let typed = Scope {
                folder: PathBuf::new(),
                readable: vec!["/".into()],
                ..Scope::clone(&service.scope)
            };
            let root = Root::open(root, &typed);
            return root.map_err(|error| service.error(format!("--root: {error}")));
        }
        if let Some(node) = own.or(self.project.tree.get("x-seedbed.root")) {
            let root = Root::open(&node.revealed().text()?, &node.scope);
            return Ok(root.map_err(|error| node.error(error))?.named_by(node));
        }
        let is_built = service.get("build").is_some();
        let mut image = match service.read("image", |image| image.revealed().text())? {
            Some(image) => image,
            None if is_built => format!("{}{}{name}", self.project.name, self.project.separator),
            None => return Err(service.error("a service needs `image` or `build`")),
        };
        // Without a tag, `docker save` would export all tags.
        if !image.rsplit('/').next().is_some_and(|last| last.contains(':')) {
            image += ":latest";
        }
        let file = self.file_of(&image);
        if let Some(template) = service.read("image", Node::template)? {
            image = service.imports().mask_derived(&template, &image);
        }
        self.exports.push(Export { service: name.to_owned(), image, is_built, file: file.clone() });
        if !file.exists() {
            let program = vec!["unknown".to_owned()];
            let config = ImageConfig { entrypoint: program, ..ImageConfig::default() };
            return Ok(Root { name: file.display().to_string(), config });
        }
        let root = Root::of_image(&ImageSource::DockerArchive { file, tag: None }, &service.scope);
        let root = root.map_err(|error| service.error(error))?;
        Ok(match service.get("image") {
            Some(image) => root.named_by(image),
            None => root,
        })
    }

    fn folder(&self) -> PathBuf {
        resolve(&self.project.tree.scope.folder, Path::new(IMAGES))
    }

    fn file_of(&self, image: &str) -> PathBuf {
        self.folder().join(image.replace(['/', ':', '@'], "_") + ".tar")
    }

    /// Fails with the commands that export all missing images. `host_option` avoids them.
    pub fn require_images(&self, host_option: &str) -> std::result::Result<(), CommandError> {
        let missing: Vec<_> = self.exports.iter().filter(|export| !export.file.exists()).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let message = format!(
            "seedbed reads images from files, and some are missing. Export them:\n    \
             mkdir -p {}{}\n  \
             help: to use the programs of this machine instead, add {host_option}\n  \
             help: each service then needs a `command`, and `volumes` for its code",
            shell_path(&self.folder()),
            self.export_commands(&missing)
        );
        Err(CommandError::new(Exit::BadFile, message))
    }

    /// Warns that the test does not see changes to the code in a built image.
    pub fn describe_builds(&self) -> Option<String> {
        let built: Vec<_> = self.exports.iter().filter(|export| export.is_built).collect();
        let commands = self.export_commands(&built);
        let note = format!("seedbed builds no image. After a change to your code, run:{commands}");
        (!built.is_empty()).then_some(note)
    }

    fn export_commands(&self, exports: &[&Export]) -> String {
        let mut compose = "docker compose".to_owned();
        for (flag, files) in [("-f", &self.project.files), ("--env-file", &self.flags.env_files)] {
            for file in files {
                compose += &format!(" {flag} {}", shell_path(file));
            }
        }
        let mut text = String::new();
        let mut seen = BTreeSet::new();
        // One service may use the image that another one builds.
        let (built, pulled): (Vec<&Export>, _) = exports.iter().partition(|export| export.is_built);
        for export in built.into_iter().chain(pulled).filter(|export| seen.insert(&export.image)) {
            let (image, file) =
                (shell_word(&export.image), shell_path(&self.file_of(&export.image)));
            let get = if export.is_built {
                format!("{compose} build {}", shell_word(&export.service))
            } else {
                format!("docker pull {image}")
            };
            text += &format!("\n    {get} && docker save -o {file} {image}");
        }
        if text.contains(REFERENCE_START) {
            text += "\n  help: add `--store-env NAME` to see the value of each `${env.NAME}`";
        }
        text
    }
}
