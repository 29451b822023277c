//! `tools/ci/prerequisites.sh` must name the packages that a build lacks, whatever libraries a machine has.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Clang's own headers, as Debian lays them out.
const HEADERS: &str = "usr/lib/llvm-14/lib/clang/14.0.6/include/stddef.h";

/// The packages that the script reports on a machine with these files.
fn missing(files: &[&str], environment: &[(&str, &str)]) -> String {
    let machine = tempfile::tempdir().expect("a temporary directory");
    for file in files {
        let path = machine.path().join(file);
        fs::create_dir_all(path.parent().expect("it has a parent directory"))
            .expect("the directory can be made");
        fs::write(path, "").expect("the file can be written");
    }

    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/ci/prerequisites.sh");
    let mut command = Command::new("/bin/sh");
    command.arg(script).arg("missing").arg(machine.path());

    // Stands in for the compiler, because every machine has it.
    command.env("CXX", "sh").env_remove("LIBCLANG_PATH");
    for (name, value) in environment {
        command.env(name, value.replace("ROOT", &machine.path().display().to_string()));
    }

    let output = command.output().expect("the script can be run");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[test]
fn libclang_is_found_under_all_its_names() {
    for library in [
        "usr/lib/llvm-14/lib/libclang.so",
        "usr/lib/llvm-14/lib/libclang-14.so",
        "usr/lib/x86_64-linux-gnu/libclang-14.so.1",
        "usr/lib64/libclang.so.13",
        "usr/lib/libclang.so",
        "usr/local/llvm16/lib/libclang.so",
    ] {
        assert_eq!(missing(&[library, HEADERS], &[]), "", "{library}");
    }
}

#[test]
fn other_libraries_are_not_taken_for_libclang() {
    for library in [
        "usr/lib/x86_64-linux-gnu/libclang-cpp.so.14",
        "usr/lib/llvm-14/lib/libclang-cpp.so",
        "usr/lib/llvm-14/lib/libclangAST.a",
        "usr/lib/llvm-14/lib/libclang_rt.asan.so",
    ] {
        assert_eq!(missing(&[library, HEADERS], &[]), "libclang-dev", "{library}");
    }
    assert_eq!(missing(&[], &[]), "libclang-dev");
}

#[test]
fn a_library_without_its_headers_is_not_enough() {
    assert_eq!(missing(&["usr/lib/x86_64-linux-gnu/libclang-14.so.1"], &[]), "libclang-dev");
}

#[test]
fn a_library_of_the_users_own_is_taken() {
    let elsewhere = ["opt/clang/libclang.so.16", "opt/other/readme"];
    assert_eq!(missing(&elsewhere, &[("LIBCLANG_PATH", "ROOT/opt/clang")]), "");
    assert_eq!(missing(&elsewhere, &[("LIBCLANG_PATH", "ROOT/opt/clang/libclang.so.16")]), "");
    assert_eq!(missing(&elsewhere, &[("LIBCLANG_PATH", "ROOT/opt/other")]), "libclang-dev");
}

#[test]
fn a_missing_compiler_is_named() {
    let libclang = ["usr/lib/llvm-14/lib/libclang.so", HEADERS];
    assert_eq!(missing(&libclang, &[("CXX", "no-such-compiler")]), "g++");
    assert_eq!(missing(&[], &[("CXX", "no-such-compiler")]), "g++ libclang-dev");
}
