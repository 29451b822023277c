//! TICKscript is parsed or rejected, and a formatted script parses again.
#![no_main]

libfuzzer_sys::fuzz_target!(|source: &str| {
    if let Err(error) = tick::parse_lambda(source) {
        error.one_line(source);
    }
    match tick::parse(source) {
        Err(error) => drop(error.one_line(source)),
        Ok(program) => {
            let _ = (tick::task_type(&program), tick::dbrps(&program), tick::declared_vars(&program));
            let formatted = tick::format(&program);
            if let Err(error) = tick::parse(&formatted) {
                panic!("{}\n{formatted}", error.one_line(&formatted));
            }
        }
    }
});
