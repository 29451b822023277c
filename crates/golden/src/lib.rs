//! Golden bytes of stored and transmitted types.
