//! Charts in pages. Their colors are in the stylesheet.

use crate::text::{moment, short};
use chart::{COLORS, Chart};
use maud::{Html, html};
use std::fmt::Write;

const SPARK: (f32, f32) = (120.0, 24.0);

const WIDE: (u32, u32) = (760, 250);
const NARROW: (u32, u32) = (370, 200);

/// The field that a deadman compares.
pub const POINT_COUNT: &str = "emitted";

/// The name of what an alert compares, for people.
pub(crate) fn title(title: &str) -> &str {
    match title {
        POINT_COUNT => "points received",
        "value" => "Values",
        _ => title,
    }
}

/// A small chart without axes: points as an area, errors as bars in front of it. `what` is its accessible label.
pub fn spark(points: &[f32], errors: &[f32], what: &str) -> Html {
    let (width, height) = SPARK;
    let step = width / points.len().max(1) as f32;
    let top = |values: &[f32]| values.iter().copied().fold(0.0, f32::max).max(1.0);
    let highest = top(points);
    let most_errors = top(errors);

    // Writing to a String cannot fail, here and below.
    let y = |value: Option<&f32>| height - value.unwrap_or(&0.0) / highest * (height - 1.0);
    let mut area = format!("M0 {height}L0 {:.1}", y(points.first()));
    for (at, value) in points.iter().enumerate() {
        let _ = write!(area, "L{:.1} {:.1}", (at as f32 + 0.5) * step, y(Some(value)));
    }

    let _ = write!(area, "L{width} {:.1}L{width} {height}Z", y(points.last()));
    let mut bars = String::new();
    for (at, value) in errors.iter().enumerate().filter(|(_, value)| **value > 0.0) {
        let tall = (value / most_errors * height).max(3.0);
        let _ = write!(bars, "M{:.1} {height}v-{tall:.1}", (at as f32 + 0.5) * step);
    }

    html! {
        svg.spark viewBox={ "0 0 " (width) " " (height) } preserveAspectRatio="none" role="img" aria-label=(what) {
            path.area d=(area) {}
            @if !bars.is_empty() { path.errors d=(bars) {} }
        }
    }
}

/// A chart with its caption and legend. It is drawn for two widths, so that its text is never scaled far. Empty without
/// points.
pub fn figure(chart: &Chart) -> Html {
    let (Some((first, last)), Some(wide), Some(narrow)) =
        (chart.span(), chart::svg(chart, WIDE), chart::svg(chart, NARROW))
    else {
        return html! {};
    };

    let values = || chart.points().map(|(_, value)| value);
    let [low, high] = [values().fold(f64::MAX, f64::min), values().fold(f64::MIN, f64::max)]
        .map(|value| chart::number(value, chart.unit()));
    let summary = format!("Chart of {}, between {low} and {high}", short(&chart.title, 100));

    html! {
        figure.plot {
            figcaption {
                b { (short(title(&chart.title), 100)) } " "
                span.meta { @if chart.now.is_some() { "since " (moment(first)) } @else { "until " (moment(last)) } }
            }
            div role="img" aria-label=(summary) {
                div.wide { (Html::from_already_escaped(wide)) }
                div.narrow { (Html::from_already_escaped(narrow)) }
            }
            @if chart.lines.len() > 1 {
                p.legend {
                    @for (at, line) in chart.lines.iter().take(COLORS).enumerate() {
                        span { span class={ "key c" (at) } aria-hidden="true" { "■" } " " (short(&line.name, 80)) } " "
                    }
                    @if chart.lines.len() > COLORS { "and " (chart.lines.len() - COLORS) " more in gray" }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sparkline_is_level_at_its_edges() {
        let chart = spark(&[2.0, 2.0], &[], "<x>").into_string();
        assert!(
            chart.contains("M0 24L0 1.0L30.0 1.0L90.0 1.0L120 1.0L120 24Z") && chart.contains("&lt;x&gt;"),
            "{chart}"
        );
        for points in [vec![], vec![0.0], vec![1.0, 5.0, f32::MAX]] {
            assert!(!spark(&points, &[0.0, 2.0], "").into_string().contains("NaN"));
        }
    }
}
