//! Draws the figures of `quorate bench growth`.

use std::path::Path;

use anyhow::anyhow;
use plotters::coord::Shift;
use plotters::prelude::{
    ChartBuilder, Circle, Color, DrawingArea, IntoDrawingArea, LineSeries, RGBColor, SVGBackend,
    WHITE,
};

use super::growth::{Dimension, Point};

const WIDTH: u32 = 1_600;
const HEIGHT: u32 = 960;
const DARK: RGBColor = RGBColor(31, 78, 121);
const LIGHT: RGBColor = RGBColor(214, 126, 44);

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
/// Where a figure comes from, and the colour of its line.
type Line = (RGBColor, fn(&Point) -> Option<f64>);

/// The rows of the picture.
const ROWS: [(&str, &[Line]); 4] = [
    (
        "write latency in ms (p50 blue, p99 orange)",
        &[
            (DARK, |p| Some(p.outcome.p50_ms)),
            (LIGHT, |p| Some(p.outcome.p99_ms)),
        ],
    ),
    (
        "processor time of a write in µs",
        &[(DARK, |p| Some(p.outcome.server_cpu_us))],
    ),
    (
        "memory of all servers in MB",
        &[(DARK, |p| Some((p.outcome.memory_bytes >> 20) as f64))],
    ),
    (
        "restart of a server in s",
        &[(DARK, |p| Some(p.restart_ms? / 1e3))],
    ),
];

pub(super) const fn title(dimension: Dimension) -> &'static str {
    match dimension {
        Dimension::Groups => "Groups",
        Dimension::Sessions => "Sessions",
        Dimension::Nodes => "Nodes",
        Dimension::Watchers => "Watchers",
        Dimension::Voters => "Voters",
    }
}

/// Writes an SVG file with a column for each dimension that has points.
pub(super) fn draw(path: &Path, points: &[Point]) -> anyhow::Result<()> {
    let is_drawn = |it: &Dimension| points.iter().any(|point| point.dimension == *it);
    let dimensions: Vec<Dimension> = Dimension::ALL.into_iter().filter(is_drawn).collect();
    let picture = SVGBackend::new(path, (WIDTH, HEIGHT)).into_drawing_area();
    let drawn = picture.fill(&WHITE).map_err(|error| anyhow!("{error}"));
    drawn
        .and_then(|()| {
            let areas = picture.split_evenly((ROWS.len(), dimensions.len()));
            let cells = ROWS
                .iter()
                .flat_map(|row| dimensions.iter().map(move |dimension| (row, *dimension)));
            for (area, ((unit, lines), dimension)) in areas.iter().zip(cells) {
                let of_it = points.iter().filter(|point| point.dimension == dimension);
                let of_it: Vec<&Point> = of_it.collect();
                let caption = format!("{}: {unit}", title(dimension));
                panel(area, &caption, lines, &of_it)?;
            }
            picture.present().map_err(|error| anyhow!("{error}"))
        })
        .map_err(|error: anyhow::Error| error.context(format!("draw {}", path.display())))
}

fn panel(area: &Area<'_>, caption: &str, lines: &[Line], points: &[&Point]) -> anyhow::Result<()> {
    let series = |figure: fn(&Point) -> Option<f64>| {
        let place = move |point: &&Point| Some((point.size as f64, figure(point)?));
        points.iter().filter_map(place).collect::<Vec<_>>()
    };
    let all = lines.iter().flat_map(|(_, figure)| series(*figure));
    let (right, top) = all.fold((1.0_f64, 0.1_f64), |(right, top), (x, y)| {
        (right.max(x), top.max(y))
    });
    let mut chart = ChartBuilder::on(area)
        .caption(caption, ("sans-serif", 13))
        .margin(8)
        .margin_right(20)
        .x_label_area_size(24)
        .y_label_area_size(44)
        .build_cartesian_2d(0.0..right, 0.0..top * 1.1)
        .map_err(|error| anyhow!("{error}"))?;
    let mut mesh = chart.configure_mesh();
    let number = |value: &f64| ((value * 10.0).round() / 10.0).to_string();
    mesh.disable_x_mesh().x_labels(4).y_labels(4);
    mesh.x_label_formatter(&number).y_label_formatter(&number);
    mesh.draw().map_err(|error| anyhow!("{error}"))?;
    for (colour, figure) in lines {
        let points = series(*figure);
        let dots = points.iter().map(|at| Circle::new(*at, 3, colour.filled()));
        let dots: Vec<_> = dots.collect();
        chart
            .draw_series(LineSeries::new(points, colour))
            .map_err(|error| anyhow!("{error}"))?;
        chart
            .draw_series(dots)
            .map_err(|error| anyhow!("{error}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::case::Case;
    use crate::bench::outcome::Outcome;

    #[test]
    fn every_dimension_has_its_column_and_every_figure_its_row() {
        let outcome = Outcome {
            keep_alive_p99_ms: None,
            interference: None,
            strain: None,
            case: Case::ALL[0],
            operations: 10,
            refused: 0,
            per_second: 5.0,
            p50_ms: 1.0,
            p99_ms: 2.0,
            max_ms: 3.0,
            server_cpu_us: 100.0,
            load_cpu_us: 10.0,
            memory_bytes: 7 << 20,
        };
        let points: Vec<Point> = Dimension::ALL
            .into_iter()
            .flat_map(|dimension| [0, 7].map(|size| (dimension, size)))
            .map(|(dimension, size)| Point {
                dimension,
                size,
                outcome: outcome.clone(),
                restart_ms: Some(100.0),
            })
            .collect();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("growth.svg");
        draw(&path, &points).unwrap();
        let drawn = std::fs::read_to_string(&path).unwrap();
        assert!(drawn.trim_end().ends_with("</svg>"));
        for dimension in Dimension::ALL {
            let captions = drawn.matches(&format!("{}: ", title(dimension))).count();
            assert_eq!(captions, ROWS.len(), "{dimension:?}");
        }
        // Each line has a dot for each size.
        let lines: usize = ROWS.iter().map(|(_, lines)| lines.len()).sum();
        assert_eq!(drawn.matches("<circle").count(), points.len() * lines);
    }

    #[test]
    fn a_picture_that_cannot_be_written_is_named() {
        let error = draw(Path::new("/nowhere/growth.svg"), &[]).unwrap_err();
        assert!(error.to_string().contains("/nowhere/growth.svg"));
    }
}
