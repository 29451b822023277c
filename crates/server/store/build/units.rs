//! Decides which of RocksDB's sources are compiled together.

/// More files in a unit cost memory and leave processors idle at the end.
const FILES_MAX: usize = 16;

/// Directories with fewer files than this share units.
const DIRECTORY_FILES_MIN: usize = 4;

/// Divides sources into units of about equal numbers of files. The files of a unit are neighbours, since
/// those include the same headers. The sources of a directory must be adjacent.
pub fn divide<'a>(sources: &[&'a str]) -> Vec<Vec<&'a str>> {
    let dir = |source: &&'a str| source.rsplit_once('/').map(|(dir, _)| dir);
    let (large, small): (Vec<_>, Vec<_>) = sources
        .chunk_by(|source, next| dir(source) == dir(next))
        .partition(|files| files.len() >= DIRECTORY_FILES_MIN);
    let small = small.concat();
    let groups = large.into_iter().chain([small.as_slice()]);
    let units = groups.flat_map(|files| {
        let units = files.len().div_ceil(FILES_MAX).max(1);
        files.chunks(files.len().div_ceil(units).max(1)).map(<[_]>::to_vec)
    });
    units.collect()
}
