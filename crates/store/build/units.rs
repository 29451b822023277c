//! Decides which of RocksDB's sources are compiled, and which together.

/// Prefixes of sources that only RocksDB's C interface refers to, in functions that Farad does not call. The linker
/// discards those functions; if Farad starts to call one, it reports an undefined symbol.
pub const UNUSED: &[&str] = &[
    "test_util/transaction_test_util",
    "tools/",
    "utilities/backup/",
    "utilities/blob_db/",
    "utilities/cache_dump_load",
    "utilities/fault_injection_",
    "utilities/option_change_migration/",
    "utilities/persistent_cache/",
    "utilities/secondary_index/",
    "utilities/simulator_cache/",
    "utilities/sorted_run_builder/",
    "utilities/transactions/lock/",
    "utilities/transactions/optimistic_",
    "utilities/transactions/pessimistic_",
    "utilities/transactions/transaction_",
    "utilities/transactions/write_",
];

/// More files in a unit cost memory and leave processors idle at the end.
const FILES_MAX: usize = 16;

/// Folders with fewer files than this share units.
const FOLDER_FILES_MIN: usize = 4;

/// Divides sources into units of about equal numbers of files. The files of a unit are neighbours, since
/// those include the same headers. The sources of a folder must stand together. [`UNUSED`] ones are left out.
pub fn divide<'a>(sources: &[&'a str]) -> Vec<Vec<&'a str>> {
    let is_used = |source: &&str| !UNUSED.iter().any(|prefix| source.starts_with(prefix));
    let sources: Vec<&str> = sources.iter().copied().filter(is_used).collect();
    let folder = |source: &&'a str| source.rsplit_once('/').map(|(folder, _)| folder);
    let (large, small): (Vec<_>, Vec<_>) = sources
        .chunk_by(|one, next| folder(one) == folder(next))
        .partition(|files| files.len() >= FOLDER_FILES_MIN);
    let small = small.concat();
    let groups = large.into_iter().chain([small.as_slice()]);
    let units = groups.flat_map(|files| {
        let units = files.len().div_ceil(FILES_MAX).max(1);
        files.chunks(files.len().div_ceil(units).max(1)).map(<[_]>::to_vec)
    });
    units.collect()
}
