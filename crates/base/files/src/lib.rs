//! Reads files that the configuration names. Opening a pipe would wait for a writer, and a device may never end, so only
//! regular files up to a length are read. All text that users provide is decoded here.

pub mod certificates;
mod directory;
mod document;
pub mod json;
mod lines;
mod secret;
mod setting_error;
mod spaces;
mod syntax;
mod text;
pub mod yaml;

pub use directory::{extension, find};
pub use document::{Document, bare_duration_warning, respell};
pub use lines::Lines;
pub use secret::{Secret, read_secret};
pub use setting_error::SettingError;
pub use spaces::non_breaking_space;
pub use syntax::SyntaxError;
pub use text::{Decoder, EncodingError, decode, decode_lossy, encode_like, to_utf8, utf8_reader};

use std::fs::File;
use std::io::{self, Error, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Far above the longest certificate, key or template.
pub const BYTES_MAX: u64 = 16 << 20;

/// Opens a regular file, following symbolic links.
pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
    let file = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(Error::other("it is not a regular file")) }
}

pub fn read(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<Vec<u8>> {
    up_to(open(path)?, bytes_max)
}

pub fn read_text(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<String> {
    Ok(decode(&read(path, bytes_max)?)?)
}

/// Reads a certificate or key. Text around its PEM blocks may be in any encoding.
pub fn read_pem(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    Ok(decode_lossy(&read(path, BYTES_MAX)?).as_bytes().to_vec())
}

/// Reads a path from the command line. It may be a pipe, such as the one that shells create for `<(…)`.
pub fn read_given(path: impl AsRef<Path>) -> io::Result<String> {
    read_input(File::open(path)?)
}

/// Reads standard input, for example.
pub fn read_input(input: impl Read) -> io::Result<String> {
    Ok(decode(&up_to(input, BYTES_MAX)?)?)
}

/// Reads to the end, which must come within `bytes_max` bytes.
pub fn up_to(input: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(bytes_max + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 <= bytes_max {
        Ok(bytes)
    } else {
        Err(Error::other(format!("it has more than {bytes_max} bytes")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;
    use std::process::Command;

    #[test]
    fn only_regular_files_up_to_a_length_are_read() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        std::fs::write(path("file"), "text").expect("written");
        std::fs::write(path("latin"), b"\xe4").expect("written");
        symlink(path("file"), path("link")).expect("a link");
        symlink("/dev/zero", path("device")).expect("a link");
        assert!(Command::new("mkfifo").arg(path("pipe")).status().is_ok_and(|status| status.success()));

        let latin = EncodingError { line: 1 }.to_string();
        for (name, bytes_max, expected) in [
            ("file", 4, "text"),
            ("link", 4, "text"),
            ("file", 3, "it has more than 3 bytes"),
            ("latin", 4, latin.as_str()),
            ("device", 4, "it is not a regular file"),
            ("pipe", 4, "it is not a regular file"),
            ("", 4, "it is not a regular file"),
            ("none", 4, "No such file or directory (os error 2)"),
        ] {
            let read = read_text(path(name), bytes_max).unwrap_or_else(|error| error.to_string());
            assert_eq!(read, expected, "{name:?}");
        }

        let given = |name: &str| read_given(path(name)).unwrap_or_else(|error| error.to_string());
        assert_eq!((given("file").as_str(), given("latin").as_str()), ("text", latin.as_str()));
        assert_eq!(given("device"), format!("it has more than {BYTES_MAX} bytes"));
    }
}
