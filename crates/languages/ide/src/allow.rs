//! Comments that suppress warnings: `// vet: allow V005 one alert for all hosts`.

use tick::ast::Span;

const MARK: &str = "// vet: allow ";

/// Suppressed codes, each with the byte range to which it applies.
pub struct Suppressions(Vec<(String, std::ops::Range<usize>)>);

impl Suppressions {
    /// A comment applies to its line, or to the next one if it has a line to itself. Above the first line of code it
    /// applies to the whole script.
    pub fn of(text: &str) -> Suppressions {
        let mut allowed = Vec::new();
        let mut waiting = Vec::new();
        let mut start = 0;
        let mut has_code = false;
        for line in text.split_inclusive('\n') {
            let range = start..start + line.len();
            start = range.end;
            let codes = line.split_once(MARK).map_or("", |(_, codes)| codes);
            let codes = codes.split([' ', ',']).map(str::trim).filter(|word| !word.is_empty());
            let codes = codes.take_while(|word| word.starts_with('V') && word[1..].parse::<u16>().is_ok());
            let codes = codes.map(str::to_owned);

            let is_code = !line.trim().is_empty() && !line.trim_start().starts_with("//");
            if is_code {
                has_code = true;
                allowed.extend(codes.chain(waiting.drain(..)).map(|code| (code, range.clone())));
            } else if has_code {
                waiting.extend(codes);
            } else {
                allowed.extend(codes.map(|code| (code, 0..text.len())));
            }
        }
        Suppressions(allowed)
    }

    pub fn has(&self, code: &str, span: Span) -> bool {
        self.0.iter().any(|(allowed, range)| allowed == code && range.contains(&(span.start as usize)))
    }
}
