//! Invalid and damaged recordings: each gives an error that names the file and the position.

use crate::files;
use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder};
use rawzip::{CompressionMethod, ZipArchiveWriter};
use recording::{Error, QueryReader, StreamReader};
use std::fs;
use std::io::Write;
use std::path::Path;

/// Everything that the recording holds, as text.
fn read(path: &Path) -> Result<String, Error> {
    let mut text = String::new();
    if path.extension().unwrap() == "srpl" {
        let mut reader = StreamReader::open(path)?;
        while let Some(point) = reader.next_point()? {
            text += &format!("{point:?}\n");
        }
        return Ok(text);
    }

    for mut query in QueryReader::open_all(path)? {
        text += "query\n";
        while let Some(head) = query.next_batch()? {
            text += &format!("{head:?}\n");
            while let Some(point) = query.next_point()? {
                text += &format!("{point:?}\n");
            }
        }
    }
    Ok(text)
}

fn read_bytes(name: &str, bytes: &[u8]) -> Result<String, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(name);
    fs::write(&path, bytes).unwrap();
    read(&path).map_err(|error| {
        let error = error.to_string();
        assert!(error.contains(path.to_str().unwrap()), "{error}");
        error
    })
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

fn zip(entries: &[&[u8]], method: CompressionMethod) -> Vec<u8> {
    let mut archive = ZipArchiveWriter::new(Vec::new());
    for entry in entries {
        let (mut writer, config) = archive.new_file("0").compression_method(method).start().unwrap();
        let mut data = config.wrap(DeflateEncoder::new(&mut writer, Compression::fast()));
        data.write_all(entry).unwrap();
        let (encoder, descriptor) = data.finish().unwrap();
        encoder.finish().unwrap();
        writer.finish(descriptor).unwrap();
    }

    archive.finish().unwrap()
}

#[test]
fn streams() {
    let stream = files::bytes("points.srpl");
    let batches = files::bytes("batches.brpl");
    let half = &gzip(b"db\nrp\ncpu n=1 1\ndb\nrp\n");
    let open_quote = &gzip(b"db\nrp\ncpu text=\"a 1\ndb\nrp\ncpu n=1 1\n");
    let not_utf8 = &gzip(b"db\nrp\ncpu n=1 1\nd\xff\nrp\ncpu n=1 1\n");
    let endless = &gzip(&vec![b'x'; 40 << 20]);

    let cases: [(&[u8], &str); 9] = [
        (b"", "at its start: it is empty"),
        (b"db\nrp\ncpu n=1 1\n", "at its start: its content is not that of a .srpl file"),
        (&batches, "at its start: its content is that of a .brpl file; give it that ending"),
        (&stream[..5], "after 0 points: the file ends too early"),
        (&stream[..stream.len() - 3], "after 3 points: the file ends too early"),
        (half, "after 1 points: the file ends too early"),
        (open_quote, "after 0 points: the file ends too early"),
        (not_utf8, "after 1 points: the name of a database"),
        (endless, "after 0 points: a point has more than 32 MB"),
    ];

    for (bytes, expected) in cases {
        let error = read_bytes("a.srpl", bytes).unwrap_err();
        assert!(error.contains(expected), "{error}\n{expected}");
    }
}

#[test]
fn batches() {
    let stream = files::bytes("points.srpl");
    let batches = files::bytes("batches.brpl");
    let deflated = |text: &str| zip(&[text.as_bytes()], CompressionMethod::DEFLATE);
    let head = r#"{"name":"cpu","tmax":"2020-01-01T00:00:00Z","points":["#;
    let point = r#"{"fields":{"n":1},"time":"1970-01-01T00:00:00Z"}"#;
    let endless = format!(r#"{head}{{"fields":{{"text":"{}"#, "x".repeat(40 << 20));
    let many = zip(&[b"".as_slice(); 1001], CompressionMethod::DEFLATE);

    let cases: [(&[u8], &str); 17] = [
        (b"", "at its start: it is empty"),
        (&stream, "at its start: its content is that of a .srpl file; give it that ending"),
        (&batches[..batches.len() - 30], "in its list of queries: the file ends too early"),
        (&many, "in its list of queries: it has more than 1000 entries"),
        (&zip(&[b"x"], CompressionMethod::ZSTD), "compression method 93 (ZSTD) is not supported"),
        (&deflated("x"), "in query 0, after 0 batches and 0 points: expected '{', found 'x'"),
        (&deflated("{\"name\":1}"), "in query 0, after 0 batches and 0 points: invalid type"),
        (&deflated("{\"name\":"), "in query 0, after 0 batches and 0 points: the file ends too early"),
        (&deflated("{\"list\":[]}"), "a batch has a list besides its points"),
        (
            &deflated(&format!("{head}]}}{head}{point},")),
            "after 1 batches and 1 points: the file ends too early",
        ),
        (&deflated(&format!("{head}],\"tags\":{{}}}}")), "expected '}', found '\"'"),
        (&deflated(&format!("{head}{{}}]}}")), "missing field `fields`"),
        (&deflated(&format!("{head}{}]}}", point.replace('1', "{}"))), "a field holds a list or an object"),
        (&deflated(&format!("{head}{}]}}", point.replace("1970", "1500"))), "a point has a time before 1677"),
        (&deflated(&format!("{head}{}]}}", point.replace("1970", "now"))), "after 0 batches and 0 points"),
        (&deflated(&format!("{head}{}]}}", point.replace(":1}", ":1e999}"))), "number out of range"),
        (&deflated(&endless), "after 0 batches and 0 points: a point has more than 32 MB"),
    ];

    for (bytes, expected) in cases {
        let error = read_bytes("a.brpl", bytes).unwrap_err();
        assert!(error.contains(expected), "{error}\n{expected}");
    }
}

#[test]
fn part_of_a_file_is_never_taken_for_all() {
    let stream = gzip(b"db\nrp\ncpu n=1 1\n");
    for (name, bytes) in [("a.srpl", stream), ("a.brpl", files::bytes("batches.brpl"))] {
        for len in 0..bytes.len() {
            assert!(read_bytes(name, &bytes[..len]).is_err(), "{name} cut to {len} bytes");
        }
    }
}

#[test]
fn changed_bits_change_nothing_or_are_reported() {
    for name in ["points.srpl", "batches.brpl"] {
        let bytes = files::bytes(name);
        let whole = read_bytes(name, &bytes).unwrap();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1 << (at % 8);
            if let Ok(text) = read_bytes(name, &changed) {
                assert_eq!(text, whole, "{name}, byte {at}");
            }
        }
    }
}
