//! Decides which of RocksDB's sources are compiled together.

/// More files in a unit cost memory and leave processors idle at the end.
const FILES_MAX: usize = 16;

/// Folders with fewer files than this share units.
const FOLDER_FILES_MIN: usize = 4;

/// Divides sources into units of about equal numbers of files. The files of a unit are neighbours, since
/// those include the same headers. The sources of a folder must stand together.
pub fn divide<'a>(sources: &[&'a str]) -> Vec<Vec<&'a str>> {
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
