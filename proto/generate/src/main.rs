//! Writes `proto/src/NAME.rs` from each `proto/proto/NAME.proto`. Needs no `protoc`: protox reads the schemas.

use std::error::Error;
use std::fs;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    let proto = Path::new(env!("CARGO_MANIFEST_DIR")).parent().ok_or("the generator lies in proto/")?;
    let out = temporary_directory()?;
    for name in ["peer", "udf"] {
        let schema = proto.join(format!("proto/{name}.proto"));
        let set = protox::compile([&schema], [proto.join("proto")])?;

        // Sorted maps, so that equal messages have equal bytes.
        tonic_prost_build::configure().bytes(".").btree_map(".").out_dir(&out).compile_fds(set)?;
        let code = fs::read_to_string(out.join(format!("farad.{name}.rs")))?;

        // The schema is included, so that a test can check whether the code is up to date.
        let comment = |line| format!("// {line}").trim_end().to_owned() + "\n";
        let schema: String = fs::read_to_string(schema)?.lines().map(comment).collect();
        let head = "//! Written by `make proto`; do not edit. The schema was:";
        fs::write(proto.join(format!("src/{name}.rs")), format!("{head}\n\n{schema}\n{code}"))?;
    }

    fs::remove_dir_all(&out)?;
    Ok(())
}

fn temporary_directory() -> std::io::Result<std::path::PathBuf> {
    let directory = std::env::temp_dir().join(format!("farad-proto-{}", std::process::id()));
    fs::create_dir_all(&directory)?;
    Ok(directory)
}
