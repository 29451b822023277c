//! Raises the limit of open files, as programs in Go do. Shells often begin with 1024, and each connection takes one.

/// Raises the soft limit to the hard limit.
pub fn raise_limit() {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the pointer is valid for writing one `rlimit`.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) } == 0 {
        limit.rlim_cur = limit.rlim_max;
        // SAFETY: the call reads a limit. If it fails, the old one stays.
        unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) };
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_limit_is_raised() {
        let limit = || limits::process::open_files_max().expect("a limit");
        super::raise_limit();
        let all = limit();
        let low = libc::rlimit { rlim_cur: all - 1, rlim_max: all };
        // SAFETY: the call reads a limit.
        assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const low) }, 0);
        assert_eq!(limit(), all - 1);
        super::raise_limit();
        assert_eq!(limit(), all);
    }
}
