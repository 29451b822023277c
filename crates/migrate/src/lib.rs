//! Converts data directories of earlier formats.
