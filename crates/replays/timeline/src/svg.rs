//! Draws the alerts of two versions of a script on one time line.

use crate::{AlertComparison, Episode, escape};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::{Level, Time};
use std::collections::BTreeMap;
use std::fmt::Write;

/// Maximum alerts that are drawn, one per row.
const ROWS_MAX: usize = 200;

/// Characters of an id that fit on the line above its bars.
const ID_CHARS_MAX: usize = 140;

const WIDTH: f64 = 1000.0;
/// Where the time line begins and ends.
const LEFT: f64 = 16.0;
const RIGHT: f64 = 980.0;
const TOP: f64 = 76.0;
/// Height of the line with the id, and of the space below the bars.
const LABEL: f64 = 18.0;
const GAP: f64 = 8.0;
/// Height of a bar.
const BAR: f64 = 14.0;

/// Follows the colours of the page or the system. Levels also differ by their letter.
const STYLE: &str = "\
.page{fill:#fff}text{fill:#1f2328;font:12px system-ui,sans-serif}.quiet{fill:#59636e}\
.line{stroke:#d1d9e0}.WARNING{fill:#d4a72c}.CRITICAL{fill:#cf222e}.INFO{fill:#54aeff}\
.letter{fill:#fff;font-weight:700;font-size:10px}.WARNING+.letter,.INFO+.letter{fill:#1f2328}\
@media(prefers-color-scheme:dark){.page{fill:#0d1117}text{fill:#f0f6fc}.quiet{fill:#9198a1}\
.line{stroke:#3d444d}.WARNING{fill:#d29922}.CRITICAL{fill:#f85149}.INFO{fill:#388bfd}}";

/// Draws the chart as SVG. `names` are those of the old and the new version. The first is empty if there is only one.
/// Each alert has a row with a bar for each version.
pub fn svg(compared: &[AlertComparison], names: [&str; 2], zone: &TimeZone) -> String {
    drawing(compared, names, zone, STYLE)
}

/// The same for a page, whose own stylesheet has the colours if `style` is empty.
pub fn drawing(compared: &[AlertComparison], names: [&str; 2], zone: &TimeZone, style: &str) -> String {
    let mut rows: BTreeMap<&str, Vec<&AlertComparison>> = BTreeMap::new();
    for alert in compared.iter() {
        rows.entry(alert.id.as_str()).or_default().push(alert);
    }

    let left_out = rows.len().saturating_sub(ROWS_MAX);
    let scale = Scale::of(compared);
    let has_old = !names[0].is_empty();
    let second_bar = if has_old { BAR + 2.0 } else { 0.0 };
    let row = LABEL + second_bar + BAR + GAP;
    let height = TOP + row * rows.len().clamp(1, ROWS_MAX) as f64 + if left_out > 0 { 40.0 } else { 20.0 };
    let [old, new] = names.map(escape);

    let (title, legend) = if old.is_empty() {
        (format!("Alerts of {new}"), String::new())
    } else {
        (format!("Alerts of {old} and {new}"), format!("Above: {old}. Below: {new}."))
    };

    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-labelledby=\"title desc\">\n<title id=\"title\">{title}</title>\n\
         <desc id=\"desc\">{}</desc>\n{}\
         <rect class=\"page\" width=\"{WIDTH}\" height=\"{height}\"/>\n\
         <text x=\"16\" y=\"24\">{legend}</text>\n",
        summary(compared),
        if style.is_empty() { String::new() } else { format!("<style>{style}</style>\n") }
    );

    if rows.is_empty() {
        let _ = writeln!(out, "<text x=\"16\" y=\"{}\">Neither version alerts.</text>", TOP + 10.0);
    } else {
        scale.draw(&mut out, zone, height);
    }

    for (at, (id, alerts)) in rows.iter().take(ROWS_MAX).enumerate() {
        let top = TOP + row * at as f64;
        let _ = writeln!(out, "<g><title>{}</title>", escape(id));
        let _ = writeln!(out, "<text x=\"16\" y=\"{}\">{}</text>", top + 12.0, escape(&shortened(id)));

        let top = top + LABEL;
        for alert in alerts {
            for (version, episode, top) in [(&old, &alert.old, top), (&new, &alert.new, top + second_bar)] {
                if let Some(episode) = episode {
                    scale.bar(&mut out, episode, version, top, zone);
                }
            }
        }
        out.push_str("</g>\n");
    }

    if left_out > 0 {
        let _ = writeln!(out, "<text x=\"16\" y=\"{}\">… and {left_out} more alerts</text>", height - 14.0);
    }
    out + "</svg>\n"
}

/// Drops the middle of a long ID. Its end usually distinguishes it from the others.
fn shortened(id: &str) -> String {
    let chars: Vec<char> = id.chars().collect();
    if chars.len() <= ID_CHARS_MAX {
        return id.to_owned();
    }
    let head = &chars[..ID_CHARS_MAX / 3];
    let tail = &chars[chars.len() - ID_CHARS_MAX * 2 / 3..];
    head.iter().chain(&['…']).chain(tail).collect()
}

/// Describes the chart in one sentence.
fn summary(compared: &[AlertComparison]) -> String {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for alert in compared.iter() {
        *counts.entry(alert.difference).or_default() += 1;
    }

    let counts: Vec<String> =
        counts.iter().map(|(difference, count)| format!("{}: {count}", difference.name())).collect();
    if counts.is_empty() {
        "No alerts.".to_owned()
    } else {
        format!("Alerts by difference. {}.", counts.join(", "))
    }
}

struct Scale {
    from: Time,
    to: Time,
}

impl Scale {
    fn of(compared: &[AlertComparison]) -> Scale {
        let episodes = || compared.iter().flat_map(|alert| alert.old.iter().chain(&alert.new));
        let last = |episode: &Episode| episode.to.or_else(|| episode.levels.last().map(|(time, _)| *time));
        let from = episodes().map(|episode| episode.from).min().unwrap_or_default();
        let to = episodes().filter_map(last).max().unwrap_or(from);
        // Alerts that never recover end with the chart, shortly after the last change.
        let more = (to.saturating_sub(from) / 20).max(1_000_000_000);
        Scale { from, to: to.saturating_add(more) }
    }

    fn x(&self, time: Time) -> f64 {
        let part = time.saturating_sub(self.from) as f64 / self.to.saturating_sub(self.from) as f64;
        ((LEFT + part * (RIGHT - LEFT)) * 10.0).round() / 10.0
    }

    /// The times at the top, with a line down for each.
    fn draw(&self, out: &mut String, zone: &TimeZone, height: f64) {
        const PARTS: i64 = 4;

        let _ = writeln!(
            out,
            "<text class=\"quiet\" x=\"{LEFT}\" y=\"48\">{}</text>",
            shown(self.from, zone, "%Y-%m-%d")
        );

        for part in 0..PARTS {
            let time = self.from + (self.to - self.from) / PARTS * part;
            let x = self.x(time);
            let text = shown(time, zone, "%H:%M:%S");
            let _ = writeln!(
                out,
                "<line class=\"line\" x1=\"{x}\" x2=\"{x}\" y1=\"{}\" y2=\"{}\"/>",
                TOP - 6.0,
                height - 10.0
            );
            let _ = writeln!(out, "<text class=\"quiet\" x=\"{x}\" y=\"64\">{text}</text>");
        }
    }

    fn bar(&self, out: &mut String, episode: &Episode, version: &str, top: f64, zone: &TimeZone) {
        let ends = episode.levels.iter().skip(1).map(|(time, _)| Some(*time)).chain([episode.to]);
        for ((from, level), to) in episode.levels.iter().zip(ends) {
            let x = self.x(*from);
            let width = (self.x(to.unwrap_or(self.to)) - x).max(2.0);
            let until = to.map_or_else(|| "the end".to_owned(), |to| shown(to, zone, "%H:%M:%S"));
            let title = format!("{version}: {level} from {} to {until}", date_and_time(*from, zone));
            let _ = write!(
                out,
                "<g><title>{title}</title><rect class=\"{level}\" x=\"{x}\" y=\"{top}\" width=\"{width:.1}\" height=\"{BAR}\"/>"
            );

            if width > 12.0 {
                let _ = write!(
                    out,
                    "<text class=\"letter\" x=\"{}\" y=\"{}\">{}</text>",
                    x + 3.0,
                    top + 11.0,
                    letter(*level)
                );
            }
            out.push_str("</g>\n");
        }
    }
}

fn letter(level: Level) -> &'static str {
    &level.name()[..1]
}

/// Formats a time as the chart does, for text next to it.
pub fn date_and_time(time: Time, zone: &TimeZone) -> String {
    shown(time, zone, "%Y-%m-%d %H:%M:%S")
}

fn shown(time: Time, zone: &TimeZone, format: &str) -> String {
    let time = Timestamp::from_nanosecond(i128::from(time)).unwrap_or_default();
    time.to_zoned_datetime(zone.clone()).strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Timeline, compare};

    #[test]
    fn long_ids_keep_the_host_name() {
        let usual = "disk_used_percent:device=nvme0n1p2,fstype=ext4,host=db17.example.com,mode=rw,path=/var";
        let huge = format!("{}:host=db18", "x".repeat(300));
        let mut new = Timeline::default();
        for id in [usual, &huge] {
            new.change(id, 1, Level::Critical);
        }
        let chart = svg(&compare(&Timeline::default(), &new), ["", "new"], &TimeZone::UTC);
        assert!(chart.contains(&format!(">{usual}</text>")), "{chart}");
        assert!(chart.contains("x…x") && chart.contains("x:host=db18</text>"), "{chart}");
    }

    #[test]
    fn charts_are_valid_xml_for_any_id() {
        let mut old = Timeline::default();
        let mut new = Timeline::default();
        let hostile = "</svg><script>alert('\u{1b}&')</script>";
        old.change(hostile, 1_000_000_000, Level::Critical);
        new.change(hostile, 2_000_000_000, Level::Warning);
        new.change(hostile, 9_000_000_000, Level::Ok);

        for n in 0..250 {
            new.change(&format!("host{n}"), n, Level::Info);
        }

        let chart = svg(&compare(&old, &new), ["<old>", "new"], &TimeZone::UTC);
        assert!(!chart.contains("<script") && !chart.contains('\u{1b}') && !chart.contains("<old>"));

        for part in [
            "role=\"img\"",
            "prefers-color-scheme:dark",
            "… and 51 more alerts",
            "1970-01-01",
            "WARNING from",
        ] {
            assert!(chart.contains(part), "{part}");
        }

        // Each element ends.
        let begun = chart.matches('<').count() - chart.matches("</").count();
        assert_eq!(begun, chart.matches("</").count() + chart.matches("/>").count());
        assert!(svg(&[], ["a", "b"], &TimeZone::UTC).contains("Neither version alerts"));
    }
}
