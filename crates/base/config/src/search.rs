//! Finding the configuration file and putting file, environment and flags together.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::environment::{Environment, apply_environment};
use crate::file::read_file;
use crate::problem::{Error, Origin, Problem};
use crate::reading::{GivenKeys, Reading};
use crate::setting::Setting;
use crate::tables::Config;
use crate::validate::{unused_password, validate};

const SYSTEM_FILE: &str = "/etc/kapacitor/kapacitor.conf";

/// As the path of the configuration file, this means that there is none.
const NO_FILE: &str = "/dev/null";

/// Everything that decides which configuration is loaded.
#[derive(Clone, Debug)]
pub struct Search<'a> {
    /// The value of `-config`.
    pub flag: Option<&'a Path>,
    pub env: &'a Environment,
    pub home: Option<&'a Path>,
    /// The file to fall back on, normally `/etc/kapacitor/kapacitor.conf`.
    pub system: &'a Path,
    /// Override the file and the environment.
    pub flags: Flags<'a>,
    /// Paths that the file leaves out are put under the home directory, as `kapacitord config`
    /// does. Without a file they always are.
    pub paths_at_home: bool,
}

/// Flags of the server that override a setting.
#[derive(Clone, Copy, Debug, Default)]
pub struct Flags<'a> {
    pub hostname: Option<&'a str>,
    pub log_file: Option<&'a str>,
    pub log_level: Option<&'a str>,
}

/// A configuration that passed every check.
#[derive(Clone, Debug)]
pub struct LoadedConfig {
    pub config: Config,
    /// `None` for built-in defaults.
    pub source: Option<PathBuf>,
    /// Problems that do not keep the server from starting.
    pub warnings: Vec<Problem>,
    pub given: GivenKeys,
}

impl<'a> Search<'a> {
    pub fn new(flag: Option<&'a Path>, env: &'a Environment, home: Option<&'a Path>) -> Self {
        Search {
            flag,
            env,
            home,
            system: Path::new(SYSTEM_FILE),
            flags: Flags::default(),
            paths_at_home: false,
        }
    }

    /// The file to read: `-config`, then `KAPACITOR_CONFIG_PATH`, then `~/.kapacitor`, then `/etc`.
    /// Only the first two may name a file that does not exist.
    fn file(&self) -> Option<PathBuf> {
        if let Some(path) = self.flag {
            return (path != Path::new(NO_FILE)).then(|| path.to_path_buf());
        }
        if let Some(path) = self.env.get("KAPACITOR_CONFIG_PATH") {
            return (path != NO_FILE).then(|| PathBuf::from(path));
        }

        let at_home = self.home.map(|home| home.join(".kapacitor/kapacitor.conf"));
        at_home
            .into_iter()
            .chain([self.system.to_path_buf()])
            // An empty file is no configuration.
            .find(|path| fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.len() > 0))
    }
}

impl Config {
    /// Loads the configuration: defaults, then the file, then the environment, then flags; and
    /// checks it. Every problem found is in the error.
    pub fn load(search: &Search<'_>) -> Result<LoadedConfig, Error> {
        let source = search.file();
        let text = match &source {
            Some(path) => read_text(path)?,
            None => String::new(),
        };

        let mut config = Config::default();
        if source.is_none() || search.paths_at_home {
            config.put_paths_under(search.home);
        }

        match config.complete(&text, search.env, search.flags) {
            Ok(loaded) => Ok(LoadedConfig { source, ..loaded }),
            Err(problems) => Err(Error::Invalid { path: source, problems }),
        }
    }

    /// Reads a configuration from a string, without environment, for tools and tests.
    pub fn from_toml(text: &str) -> Result<(Config, Vec<Problem>), Error> {
        let completed = Config::default().complete(text, &Environment::default(), Flags::default());
        let loaded = completed.map_err(|problems| Error::Invalid { path: None, problems })?;
        Ok((loaded.config, loaded.warnings))
    }

    /// Applies file, environment and flags to these defaults, and checks the result.
    fn complete(
        mut self,
        text: &str,
        env: &Environment,
        flags: Flags<'_>,
    ) -> Result<LoadedConfig, Vec<Problem>> {
        let mut reading = read_file(&mut self, text);
        reading.append(apply_environment(&mut self, env));
        let Reading { problems, mut warnings, given } = reading;

        // Checks on values that could not be read would only repeat what is known.
        if !problems.is_empty() {
            return Err(problems);
        }

        self.apply_flags(flags);
        self.drop_blank_tables();
        self.fill();
        warnings.extend(self.resolve_meta_node(&given));

        let mut findings = validate(&self);
        findings.errors.extend(unused_password(&self, &given));
        let help = Some("the section is disabled; fix this before you enable it".to_owned());
        warnings.extend(
            findings.in_disabled.into_iter().map(|problem| Problem { help: help.clone(), ..problem }),
        );
        if !findings.errors.is_empty() {
            return Err(findings.errors);
        }
        Ok(LoadedConfig { config: self, source: None, warnings, given })
    }

    /// With `http.auth-enabled`, a meta node enables an `[auth]` section that does not set `enabled`. Returns a warning
    /// if the section is disabled explicitly.
    fn resolve_meta_node(&mut self, given: &GivenKeys) -> Option<Problem> {
        if self.auth.enabled || self.auth.meta_addr.is_empty() || !self.http.auth_enabled {
            return None;
        }

        self.auth.enabled = !given.contains("auth.enabled");
        (!self.auth.enabled).then(|| Problem {
            origin: Origin::Check,
            key: "auth.meta-addr".to_owned(),
            message:
                "auth.meta-addr has no effect: [auth] is disabled, so only this server's own users can log in"
                    .to_owned(),
            help: Some("set enabled = true to use the meta node".to_owned()),
        })
    }

    /// Drops the placeholder sections that `kapacitord config` prints, if their list has other elements.
    fn drop_blank_tables(&mut self) {
        fn drop<T: PartialEq>(tables: &mut Vec<T>, blank: &[T]) {
            if tables.iter().any(|table| !blank.contains(table)) {
                tables.retain(|table| !blank.contains(table));
            }
        }

        let blank = Config::default();
        drop(&mut self.slack, &blank.slack);
        drop(&mut self.discord, &blank.discord);
        drop(&mut self.kafka, &blank.kafka);
        drop(&mut self.mqtt, &blank.mqtt);
    }

    fn put_paths_under(&mut self, home: Option<&Path>) {
        let Some(base) = home.map(|home| home.join(".kapacitor")) else {
            return;
        };
        let paths = [
            &mut self.replay.dir,
            &mut self.task.dir,
            &mut self.storage.boltdb,
            &mut self.data_dir,
            &mut self.load.dir,
        ];

        for path in paths {
            let relative = path.trim_start_matches("./");
            let joined = if relative.is_empty() { base.clone() } else { base.join(relative) };
            *path = joined.to_string_lossy().into_owned();
        }
    }

    fn apply_flags(&mut self, flags: Flags<'_>) {
        let pairs = [
            (flags.hostname, &mut self.hostname),
            (flags.log_file, &mut self.logging.file),
            (flags.log_level, &mut self.logging.level),
        ];

        for (flag, setting) in pairs {
            if let Some(value) = flag.filter(|value| !value.is_empty()) {
                *setting = value.to_owned();
            }
        }
    }
}

fn read_text(path: &Path) -> Result<String, Error> {
    // Also from a pipe, as in `-config <(envsubst < kapacitor.conf)`.
    files::read_given(path).map_err(|source| match source.kind() {
        io::ErrorKind::InvalidData => Error::Encoding { path: path.to_path_buf(), source },
        _ => Error::Read { path: path.to_path_buf(), source },
    })
}
