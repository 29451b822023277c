//! Draws a chart with plotters.

use crate::axes::{Axes, drawable, number};
use crate::{COLORS, Chart, clock};
use model::Level;
use plotters::coord::Shift;
use plotters::prelude::*;
use plotters::series::DashedLineSeries;
use plotters::style::register_font;
use std::sync::Once;

const FONT: &str = "sans-serif";
const PNG_SIZE: (u32, u32) = (720, 300);

/// A color on white, and the custom property of the console's stylesheet that replaces it in an SVG.
type Ink = (RGBColor, &'static str);

const TEXT: Ink = (RGBColor(0x5b, 0x64, 0x70), "soft");
const GRID: Ink = (RGBColor(0xd8, 0xdc, 0xe2), "line");
const LEVELS: [Ink; 4] = [
    (RGBColor(0x2c, 0x6e, 0x49), "good"),
    (RGBColor(0x2b, 0x5f, 0x8a), "info"),
    (RGBColor(0x8a, 0x5a, 0x00), "warning"),
    (RGBColor(0xb3, 0x26, 0x1e), "critical"),
];
const LINES: [Ink; COLORS] = [
    (RGBColor(0x1f, 0x6f, 0xb4), "c0"),
    (RGBColor(0xc2, 0x57, 0x1a), "c1"),
    (RGBColor(0x2e, 0x7d, 0x4f), "c2"),
    (RGBColor(0x8b, 0x4a, 0x9c), "c3"),
    (RGBColor(0x8a, 0x70, 0x00), "c4"),
    (RGBColor(0xb2, 0x3a, 0x5e), "c5"),
    (RGBColor(0x4a, 0x65, 0x72), "c6"),
    (RGBColor(0x5b, 0x4f, 0xb5), "c7"),
];

/// An `svg` element for a page whose stylesheet defines the colors. It contains no text of users. `None` if the chart has no
/// points.
pub fn svg(chart: &Chart, size: (u32, u32)) -> Option<String> {
    let mut svg = String::new();
    let labels = draw(chart, &SVGBackend::with_string(&mut svg, size).into_drawing_area(), false)?;
    svg.insert_str(svg.rfind("</svg>")?, &labels);
    let themed = |svg: String, (RGBColor(red, green, blue), name): &Ink| {
        svg.replace(&format!("\"#{red:02X}{green:02X}{blue:02X}\""), &format!("\"var(--{name})\""))
    };
    Some([TEXT, GRID].iter().chain(&LEVELS).chain(&LINES).fold(svg, themed))
}

/// An image with a title, on white. `None` if the chart has no points.
pub fn png(chart: &Chart) -> Option<Vec<u8>> {
    let (width, height) = PNG_SIZE;
    let mut pixels = vec![u8::MAX; (width * height * 3) as usize];
    draw(chart, &BitMapBackend::with_buffer(&mut pixels, PNG_SIZE).into_drawing_area(), true)?;

    let mut file = Vec::new();
    let mut encoder = ::png::Encoder::new(&mut file, width, height);
    encoder.set_color(::png::ColorType::Rgb);
    let mut writer = encoder.write_header().ok()?;
    writer.write_image_data(&pixels).and_then(|()| writer.finish()).ok()?;
    Some(file)
}

fn color(level: Level) -> RGBColor {
    LEVELS[level as usize].0
}

/// Returns the labels of the time axis for an SVG. An image gets them drawn.
fn draw<B: DrawingBackend>(chart: &Chart, area: &DrawingArea<B, Shift>, is_image: bool) -> Option<String> {
    static FONTS: Once = Once::new();
    // Without a font, drawing text fails, and so does the chart.
    FONTS.call_once(|| drop(register_font(FONT, FontStyle::Normal, dejavu::sans::regular())));

    let axes = Axes::of(chart)?;
    let unit = chart.unit();
    let width = area.dim_in_pixel().0;
    let font = |color: RGBColor| (FONT, 15).into_font().color(&color);

    let mut builder = ChartBuilder::on(area);
    builder.margin(8).margin_right(22).x_label_area_size(20).y_label_area_size(58);
    if is_image {
        builder.caption(chart.title.chars().take(70).collect::<String>(), (FONT, 18).into_font());
    }
    let mut plot = builder.build_cartesian_2d(axes.times.clone(), axes.values.clone()).ok()?;
    plot.configure_mesh()
        .x_labels(if is_image { width as usize / 90 + 1 } else { 0 })
        .y_labels(7)
        .max_light_lines(0)
        .light_line_style(TRANSPARENT)
        .bold_line_style(GRID.0)
        .axis_style(GRID.0)
        .label_style(font(TEXT.0))
        .x_label_formatter(&|x| axes.time_label(*x, chart))
        .y_label_formatter(&|value| number(*value, unit))
        .draw()
        .ok()?;

    let bottom = axes.values.start;
    let top = axes.values.end;
    let mut labels = String::new();
    if !is_image {
        for tick in clock::ticks(axes.span(), i64::from(width / 90).max(1)) {
            let x = axes.x(tick.time());
            plot.draw_series([PathElement::new([(x, bottom), (x, top)], GRID.0)]).ok()?;
            labels += &tick.label(plot.backend_coord(&(x, bottom)));
        }
    }

    let ends = chart.changes.iter().skip(1).map(|next| axes.x(next.time)).chain([0.0]);
    for (change, end) in chart.changes.iter().zip(ends) {
        let start = axes.x(change.time);
        let ink = color(change.level);
        if change.level != Level::Ok && start < end {
            plot.draw_series([Rectangle::new([(start, bottom), (end, top)], ink.mix(0.12).filled())]).ok()?;
        }
        if start > axes.times.start {
            plot.draw_series([PathElement::new([(start, bottom), (start, top)], ink)]).ok()?;
        }
    }

    // Backwards, so that the lines with a color are on top.
    for (at, line) in chart.lines.iter().enumerate().rev() {
        let style = LINES.get(at).map_or(TEXT.0.mix(0.35).stroke_width(1), |ink| ink.0.stroke_width(2));
        for part in line.parts() {
            let points: Vec<(f64, f64)> =
                part.iter().map(|(time, value)| (axes.x(*time), drawable(*value))).collect();
            let end = if at < COLORS { points.last().copied() } else { None };
            plot.draw_series(LineSeries::new(points, style)).ok()?;
            plot.draw_series(end.map(|end| Circle::new(end, 3, style.filled()))).ok()?;
        }
    }

    let thresholds = chart.thresholds.iter().rev().filter(|threshold| threshold.value.is_finite());
    for (at, threshold) in (0..).zip(thresholds) {
        let y = drawable(threshold.value);
        let ink = color(threshold.level);
        plot.draw_series(DashedLineSeries::new([(axes.times.start, y), (0.0, y)], 6, 4, ink.stroke_width(1)))
            .ok()?;
        // Side by side, because thresholds can be close.
        let label = format!("{} {}", threshold.level.name().to_lowercase(), number(threshold.value, unit));
        let label = Text::new(label, (4 + 100 * (at % 3), -15), font(ink));
        plot.draw_series([EmptyElement::at((axes.times.start, y)) + label]).ok()?;
    }
    area.present().ok().map(|()| labels)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LevelMark, Line, Threshold};
    use model::units::MINUTE;

    fn chart(points: Vec<(i64, f64)>) -> Chart {
        Chart {
            title: "used_percent".into(),
            unit_word: String::new(),
            lines: vec![Line { name: "<a>".into(), points }],
            thresholds: vec![Threshold { level: Level::Critical, value: 90.0 }],
            changes: vec![LevelMark { time: 20 * MINUTE, level: Level::Critical }],
            now: Some(30 * MINUTE),
        }
    }

    #[test]
    fn a_chart_has_axes_units_and_thresholds_in_the_colors_of_the_page() {
        let chart = chart((0..30).map(|minute| (minute * MINUTE, 70.0 + minute as f64)).collect());
        let svg = svg(&chart, (760, 250)).expect("a chart");
        for part in [
            "critical 90%",
            "80%",
            r#"data-time="1970-01-01T00:20:00Z" data-unit="minute">00:20<"#,
            "stroke=\"var(--c0)\"",
            "fill=\"var(--critical)\"",
        ] {
            assert!(svg.contains(part), "{part} in {svg}");
        }

        assert!(!svg.contains("<a>") && !svg.contains("#B3261E"));
        let image = png(&chart).expect("an image");
        let mut reader = ::png::Decoder::new(std::io::Cursor::new(image)).read_info().expect("a PNG");
        let mut pixels = vec![0; reader.output_buffer_size().expect("a size")];
        reader.next_frame(&mut pixels).expect("pixels");
        assert!(
            pixels.chunks(3).filter(|pixel| *pixel == [0x1f, 0x6f, 0xb4]).count() > 300,
            "the line is drawn"
        );
    }

    #[test]
    fn a_line_is_interrupted_where_points_are_missing() {
        let lengths = |minutes: &[i64]| -> Vec<usize> {
            let points = minutes.iter().map(|minute| (minute * MINUTE, 1.0)).collect();
            Line { name: String::new(), points }.parts().iter().map(|part| part.len()).collect()
        };
        assert_eq!(lengths(&[0, 1, 2, 20, 21]), [3, 2]);
        assert_eq!(lengths(&[0, 1, 3, 4]), [4]);
        assert_eq!(lengths(&[0, 60, 120]), [3]);
        assert_eq!(lengths(&[0, 60]), [2]);
    }

    #[test]
    fn any_points_can_be_drawn() {
        for points in [
            vec![(0, 90.0)],
            vec![(i64::MIN, f64::MIN), (0, f64::NAN), (i64::MAX, f64::MAX)],
            vec![(0, 1e-300), (1, 2e-300)],
        ] {
            let with = chart(points);
            for chart in [Chart { thresholds: Vec::new(), now: None, ..with.clone() }, with] {
                assert!(
                    svg(&chart, (380, 220)).is_some_and(|svg| !svg.contains("NaN")) && png(&chart).is_some()
                );
            }
        }

        assert_eq!(svg(&chart(vec![(0, f64::INFINITY)]), (380, 220)), None);
    }
}
