//! The load directory (`[load]`): files that define templates, tasks, topic handlers, the routing tree, tables, recurring
//! silences and Prometheus rules. It is loaded at the start and on SIGHUP. What a file has defined is deleted when the file is gone.
//!
//! Members of a cluster may have the same directory, or get new versions of it one after another. The catalog remembers
//! which versions of a file were loaded (`catalog::load_dir`), so that a member never restores an older one.

mod define;
mod flux;

pub use api_types::{FileWarning as Warning, Loaded as Report, NotLoaded as Failure};

use catalog::load_dir::MISSING;
use catalog::{Definition, Freshness, LoadedFile};
use config::load_dir::{self, Contents, File, Format, Kind};
use define::{Content, TemplateVars};
use engine::Engine;
use jobs::Jobs;
use model::Name;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// How often a member renews its lease while it loads. The lease expires after a minute.
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub struct LoadDir {
    path: PathBuf,
    /// Locked while it is loaded.
    loading: Mutex<()>,
}

/// One load of the directory.
struct Load<'e> {
    engine: &'e Engine,
    jobs: &'e Jobs,
    root: &'e Path,
    /// Also reverts definitions that were changed since their files were loaded.
    restores: bool,
    lease_renewed: Instant,
    /// The definitions of all files, each with its file.
    defined: BTreeMap<Definition, Name>,
    /// Definitions that are no longer in any file, each with its file's path if that file was deleted.
    orphans: Vec<(Definition, Option<Name>)>,
    vars: TemplateVars,
    done: Vec<LoadedFile>,
    failed: Vec<Failure>,
    warnings: Vec<Warning>,
}

impl LoadDir {
    pub fn new(path: PathBuf) -> LoadDir {
        LoadDir { path, loading: Mutex::default() }
    }

    /// Loads all files. A file that fails is logged and does not stop the others. `is_requested` is false at startup: a
    /// starting cluster member does not revert what was changed or deleted since its file was loaded.
    pub async fn load(&self, jobs: &Jobs, is_requested: bool) -> Report {
        let engine = &jobs.engine;
        let _loading = self.loading.lock().await;
        let failure = |error: String| {
            let file = self.path.display().to_string();
            Report { failed: vec![Failure { file, error }], ..Report::default() }
        };

        if !engine.begin_load().await {
            return failure("the server is stopping".to_owned());
        }

        let path = self.path.clone();
        let has_store = !engine.stores().0.is_empty();
        let read = tokio::task::spawn_blocking(move || load_dir::read(&path, has_store)).await;
        let (report, done) = match read.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(contents) => {
                let restores = is_requested || engine.catalog().members().next().is_none();
                Load::new(jobs, &self.path, restores).run(contents).await
            }
            Err(error) => {
                tracing::error!(dir = %self.path.display(), error, "cannot read the load directory; nothing is changed");
                (failure(error), Vec::new())
            }
        };

        if let Err(error) = engine.end_load(done).await {
            tracing::warn!(%error, "cannot record which files were loaded; the next load compares them again");
        }
        report
    }
}

impl Load<'_> {
    fn new<'e>(jobs: &'e Jobs, root: &'e Path, restores: bool) -> Load<'e> {
        Load {
            engine: &jobs.engine,
            jobs,
            root,
            restores,
            lease_renewed: Instant::now(),
            defined: BTreeMap::new(),
            orphans: Vec::new(),
            vars: TemplateVars::new(),
            done: Vec::new(),
            failed: Vec::new(),
            warnings: Vec::new(),
        }
    }

    async fn run(mut self, contents: Contents) -> (Report, Vec<LoadedFile>) {
        for (path, error) in &contents.unreadable {
            self.fail(path, error);
        }
        for (path, why) in &contents.ignored {
            self.warn(path, why.clone());
        }

        self.vars = self.template_vars(&contents);
        let mut failed = self.load_all(contents.files.iter().collect()).await;
        self.find_gone(&contents);
        let mut deleted = self.delete().await;

        // A task that has since been deleted or given another template may have blocked a template's update, and with it
        // that template's new tasks, so retry them.
        if failed.iter().any(|(file, _)| file.kind == Kind::Template) {
            let files: Vec<&File> = failed.iter().map(|(file, _)| *file).collect();
            self.warnings.retain(|warning| files.iter().all(|file| file.path != warning.file));
            failed = self.load_all(files).await;
            deleted += self.delete().await;
        }

        for (file, error) in failed {
            self.fail(&file.path, &error);
        }

        // Tables are checked last, because the tasks that read them are loaded after them.
        for file in contents.files.iter().filter(|file| file.kind == Kind::Table) {
            for warning in self.engine.table_warnings(&file.stem) {
                self.warn(&file.path, warning);
            }
        }

        let files = contents.files.len();
        tracing::info!(files, deleted, failed = self.failed.len(), "loaded the load directory");
        (Report { files, deleted, failed: self.failed, warnings: self.warnings }, self.done)
    }

    /// The variables in the task files that are to be loaded.
    fn template_vars(&self, contents: &Contents) -> TemplateVars {
        let mut vars = TemplateVars::new();
        for file in
            contents.files.iter().filter(|file| file.kind == Kind::Task && file.format == Format::Yaml)
        {
            let freshness = self.engine.catalog().load_dir().freshness(
                self.engine.member_id(),
                &file.path,
                version(&file.text),
            );

            let will_load = freshness == Freshness::New || (freshness == Freshness::Current && self.restores);
            if will_load
                && let Ok(Content::Task(task)) = define::parse(self.root, file, &mut Vec::new())
                && let Some(template) = task.template_id
            {
                vars.entry(template).or_default().entry(task.id).or_insert(task.vars);
            }
        }
        vars
    }

    /// Returns the files that could not be loaded, with the reasons.
    async fn load_all<'f>(&mut self, files: Vec<&'f File>) -> Vec<(&'f File, String)> {
        let mut failed = Vec::new();
        for file in files {
            if let Err(error) = self.load(file).await {
                failed.push((file, error));
            }
            if self.lease_renewed.elapsed() > LEASE_RENEWAL_INTERVAL && self.engine.begin_load().await {
                self.lease_renewed = Instant::now();
            }
        }
        failed
    }

    fn fail(&mut self, file: &str, error: &str) {
        tracing::error!(file, error, "cannot load a file of the load directory");
        self.failed.push(Failure { file: file.to_owned(), error: error.to_owned() });
    }

    fn warn(&mut self, file: &str, warning: String) {
        tracing::warn!(file, warning, "part of a file in the load directory has no effect");
        self.warnings.push(Warning { file: file.to_owned(), warning });
    }

    async fn load(&mut self, file: &File) -> Result<(), String> {
        let mut warnings = Vec::new();
        let content = define::parse(self.root, file, &mut warnings);
        for warning in warnings {
            self.warn(&file.path, warning);
        }

        let content = content?;
        let definition = content.definition();
        if let Some(other) = self.defined.get(&definition).filter(|other| ***other != *file.path) {
            return Err(format!("{other} defines the same ID: remove one of the two"));
        }

        let path: Name = file.path.as_str().into();
        let version = match &content {
            // A tree includes the templates and secrets that its file refers to.
            Content::Routes(document) => version(&document.to_string()),
            Content::Handler { spec, refers_to_secrets: true, .. } => {
                version(&format!("{}{}", file.text, serde_json::Value::from(spec.options.clone())))
            }
            _ => version(&file.text),
        };

        self.defined.insert(definition.clone(), path.clone());
        let (freshness, before) = {
            let catalog = self.engine.catalog();
            let known = catalog.load_dir();
            let freshness = known.freshness(self.engine.member_id(), &path, version);
            (freshness, known.definition(&path).filter(|before| **before != definition).cloned())
        };

        match freshness {
            Freshness::New => {
                content.define(self.jobs, true, &self.vars).await.map_err(|error| error.to_string())?;
                self.orphans.extend(before.map(|before| (before, None)));
            }
            Freshness::Current if self.restores => {
                content.define(self.jobs, false, &self.vars).await.map_err(|error| error.to_string())?;
            }
            Freshness::Current => {}
            Freshness::Outdated => {
                tracing::info!(
                    file = file.path,
                    "this file is left alone: another member has deleted it, or loaded a newer version"
                );
            }
        }

        for warning in define::warnings(self.engine, &definition) {
            self.warn(&file.path, warning);
        }

        self.done.push(LoadedFile { path, definition, version });
        Ok(())
    }

    /// Notes the definitions of the files that are gone.
    fn find_gone(&mut self, contents: &Contents) {
        let member = self.engine.member_id();
        let catalog = self.engine.catalog();
        let known = catalog.load_dir();
        for (path, definition) in known.seen_by(member).filter(|(path, _)| contents.is_gone(path)) {
            match known.freshness(member, path, MISSING) {
                Freshness::New => self.orphans.push((definition.clone(), Some(path.clone()))),
                _ => self.done.push(gone(path.clone(), definition.clone())),
            }
        }
    }

    /// Deletes the definitions that are no longer in any file, and returns their number.
    async fn delete(&mut self) -> usize {
        // Handlers before tasks before templates.
        self.orphans.sort_by(|(a, _), (b, _)| b.cmp(a));
        let mut deleted = 0;
        for (definition, path) in std::mem::take(&mut self.orphans) {
            if !self.defined.contains_key(&definition) {
                if let Err(error) = define::delete(self.jobs, &definition).await {
                    let file = path.as_deref().unwrap_or_default();
                    tracing::error!(file, %error, "cannot delete what a file of the load directory had defined");
                    self.failed.push(Failure { file: file.to_owned(), error: error.to_string() });
                    continue;
                }
                deleted += 1;
            }

            self.done.extend(path.map(|path| gone(path, definition)));
        }
        deleted
    }
}

fn version(text: &str) -> u64 {
    // Zero stands for a missing file.
    xxhash_rust::xxh3::xxh3_64(text.as_bytes()).max(1)
}

fn gone(path: Name, definition: Definition) -> LoadedFile {
    LoadedFile { path, definition, version: MISSING }
}
