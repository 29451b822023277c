//! Settings of RocksDB: little memory, few threads and few log lines, so that an idle member stays small.

use std::ffi::c_int;

use rocksdb::{
    BlockBasedOptions, Cache, DBCompactionStyle, DBCompressionType, InfoLogger, LogLevel, Options,
};

use super::Family;

const MEMTABLE_BYTES: usize = 4 << 20;
/// A durable batch of this size skips the write-ahead log. It would soon be flushed anyway, and table files are compressed.
pub(super) const UNLOGGED_BYTES_MIN: u64 = MEMTABLE_BYTES as u64 / 2;
const MEMTABLES_BYTES: usize = 8 << 20;
const CACHE_BYTES: usize = 16 << 20;
const BLOCK_BYTES: usize = 16 << 10;
const WAL_BYTES: u64 = 32 << 20;
const MANIFEST_BYTES: usize = 4 << 20;
const OPEN_FILES: c_int = 256;
/// Sorted runs of the catalog at which they are merged. It is read only at startup, so many do no harm.
pub(super) const SORTED_RUNS: c_int = 12;
/// One flush and one compaction at a time.
const JOBS: c_int = 2;

pub(crate) fn database() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);

    // A batch that skips the write-ahead log must still reach all its families or none.
    options.set_atomic_flush(true);

    options.set_db_write_buffer_size(MEMTABLES_BYTES);
    options.set_max_total_wal_size(WAL_BYTES);
    options.set_max_manifest_file_size(MANIFEST_BYTES);
    options.set_max_open_files(OPEN_FILES);
    options.set_max_file_opening_threads(1);
    options.set_max_background_jobs(JOBS);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_log_level(LogLevel::Warn);

    // RocksDB's own log file would grow unnoticed, so its messages go to the server's log.
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, report));
    options
}

/// The options of each column family, with a separate block cache.
pub(crate) fn family(family: Family) -> Options {
    let mut blocks = BlockBasedOptions::default();
    blocks.set_block_cache(&Cache::new_lru_cache(CACHE_BYTES / Family::ALL.len()));
    blocks.set_block_size(BLOCK_BYTES);
    blocks.set_cache_index_and_filter_blocks(true);
    blocks.set_pin_l0_filter_and_index_blocks_in_cache(true);
    blocks.set_bloom_filter(10.0, false);

    let mut options = Options::default();
    options.set_write_buffer_size(MEMTABLE_BYTES);
    options.set_max_write_buffer_number(2);
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_block_based_table_factory(&blocks);

    if family == Family::Control {
        // Every flush of an alert storm spans all keys, so leveled compaction would rewrite the whole catalog again and again.
        options.set_compaction_style(DBCompactionStyle::Universal);
        options.set_level_zero_file_num_compaction_trigger(SORTED_RUNS);
    }
    options
}

fn report(level: LogLevel, message: &str) {
    match level {
        LogLevel::Error | LogLevel::Fatal => tracing::error!(target: "store::rocksdb", "{message}"),
        LogLevel::Warn => tracing::warn!(target: "store::rocksdb", "{message}"),
        // The options in force: hundreds of lines at every start, which no level keeps away.
        _ => tracing::trace!(target: "store::rocksdb", "{message}"),
    }
}
