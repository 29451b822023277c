//! Forecasts by the damped Holt-Winters method. The parameters that fit the points best are searched from a
//! grid of guesses.

use super::nelder_mead::minimise;
use super::reduction::Reduction;
use crate::reasons::NodeError;
use model::{Time, Value};

#[derive(Clone, Copy, Debug)]
pub struct HoltWinters {
    /// Points to forecast.
    pub horizon: i64,
    /// Points in a season; less than two for none.
    pub season: i64,
    /// Time between points, nanoseconds.
    pub interval: i64,
    /// Give the fitted points too.
    pub with_fit: bool,
}

/// Most intervals that the points may span, because the search walks over them thousands of times.
const SPAN_MAX: usize = 10_000;
/// Most points in a season, because each of thousands of steps takes the square of this.
const SEASON_MAX: i64 = 2_000;
/// Most points of a forecast.
const HORIZON_MAX: i64 = 100_000;
/// Approximate limit for the walks over the points in a search: a thousand steps from each of 16 guesses,
/// with up to two walks each.
const WALKS: u64 = 32_000;
/// Standard deviation of the error at which the search ends.
const EPSILON: f64 = 1.0e-4;
/// Weight of the first points in the guesses of level and trend.
const WEIGHT: f64 = 0.5;
/// Guesses of each of the four rates.
const GUESSES: [f64; 2] = [0.3, 0.3 + 0.4];

/// The points, one for each interval.
struct Fit {
    /// The values; NaN where there is none.
    values: Vec<f64>,
    /// Points in a season, 0 for none.
    season: usize,
}

impl HoltWinters {
    pub fn check(&self) -> Result<(), String> {
        if self.horizon > 0 && self.interval == 0 {
            return Err("holtWinters interval must not be zero: give it the time between points".into());
        }

        if self.season > SEASON_MAX {
            return Err(format!(
                "holtWinters season {} is too long: use up to {SEASON_MAX} points",
                self.season
            ));
        }

        if self.horizon > HORIZON_MAX {
            return Err(format!(
                "holtWinters cannot forecast {} points: use up to {HORIZON_MAX}",
                self.horizon
            ));
        }
        Ok(())
    }

    /// Estimates how many points the search looks at; 0 if there is nothing to search. Each step also sums
    /// over the square of a season, which is 16 times as fast.
    pub fn search_points(&self, times: &[Time]) -> u64 {
        let (Some(&first), Some(&last)) = (times.first(), times.last()) else { return 0 };
        let intervals = last.abs_diff(first) / self.interval.unsigned_abs().max(1);
        let season = self.season.max(0).unsigned_abs();
        let searched = (season.max(2)..SPAN_MAX as u64 + 1).contains(&(intervals + 1));
        let enough = times.len() as u64 >= season.max(2) && self.horizon > 0;
        if searched && enough { WALKS * (intervals + season * season / 16) } else { 0 }
    }

    /// The forecast from these points.
    pub fn of(&self, times: &[Time], values: &[f64]) -> Result<Vec<Reduction>, NodeError> {
        let season = if self.season < 2 { 0 } else { self.season as usize };
        let (Some(&first), Some(&last)) = (times.first(), times.last()) else { return Ok(Vec::new()) };
        if times.len() < 2 || times.len() < season || self.horizon <= 0 || self.interval <= 0 {
            return Ok(Vec::new());
        }
        if self.round(last).wrapping_sub(self.round(first)) / self.interval <= 0 {
            return Ok(Vec::new());
        }

        let fit = Fit { values: self.spaced(times, values)?, season };
        if fit.values.len() < season.max(2) {
            let got = fit.values.len();
            return Err(NodeError::new(
                "failed to emit",
                format!("holtWinters needs {season} intervals for a season, and got {got}"),
            ));
        }

        let mut best = fit.search();
        let forecast = fit.forecast(self.horizon as usize, &mut best);

        // The step from the time `from` to the first result is `offset` intervals.
        let (from, offset, results) =
            if self.with_fit { (first, 0, &forecast[..]) } else { (last, 1, &forecast[fit.values.len()..]) };
        let steps = results.iter().zip(offset..).filter(|(value, _)| !value.is_nan());

        let result = |(value, step): (&f64, i64)| Reduction {
            time: Some(from.wrapping_add(self.interval.wrapping_mul(step))),
            value: Value::Float(*value),
            at: None,
        };
        Ok(steps.map(result).collect())
    }

    fn round(&self, time: Time) -> Time {
        let up = i64::from(time % self.interval > self.interval / 2);
        (time / self.interval).wrapping_add(up).wrapping_mul(self.interval)
    }

    /// Returns one value for each interval. The first of several in an interval counts.
    fn spaced(&self, times: &[Time], values: &[f64]) -> Result<Vec<f64>, NodeError> {
        let mut spaced = vec![values[0]];
        let mut at = self.round(times[0]);
        for (&time, &value) in times.iter().zip(values).skip(1) {
            let rounded = self.round(time);
            if rounded <= at {
                continue;
            }

            // At the ends of time two rounded times may be less than an interval apart.
            let missing = (rounded.abs_diff(at) / self.interval.unsigned_abs()).saturating_sub(1);
            if missing.saturating_add(spaced.len() as u64) >= SPAN_MAX as u64 {
                return Err(NodeError::new(
                    "failed to emit",
                    format!("holtWinters points span more than {SPAN_MAX} intervals: use a longer interval"),
                ));
            }

            spaced.extend(std::iter::repeat_n(f64::NAN, missing as usize));
            spaced.push(value);
            at = rounded;
        }
        Ok(spaced)
    }
}

impl Fit {
    /// Indices into the parameters, which are four rates, the level, the trend, and then the seasons.
    const LEVEL: usize = 4;
    const TREND: usize = 5;
    const SEASONS: usize = 6;

    /// Guesses of level, trend and seasons; the rates are left at zero.
    fn guesses(&self) -> Vec<f64> {
        let y = &self.values;
        let m = self.season;
        let mut level = 0.0;
        let mut trend = 0.0;
        if m > 0 {
            for v in y[..m].iter().filter(|v| !v.is_nan()) {
                level += (1.0 / m as f64) * v;
            }
            for (v, next) in y[..m].iter().zip(&y[m..]) {
                if !v.is_nan() && !next.is_nan() {
                    trend += 1.0 / (m * m) as f64 * (next - v);
                }
            }
        } else {
            level += WEIGHT * y[0];
            if !y[1].is_nan() {
                trend = WEIGHT * (y[1] - y[0]);
            }
        }

        let mut guesses = vec![0.0; Fit::SEASONS];
        guesses[Fit::LEVEL] = level;
        guesses[Fit::TREND] = trend;
        guesses.extend(y[..m].iter().map(|v| if v.is_nan() { 0.0 } else { v / level }));
        guesses
    }

    /// The parameters that fit best.
    fn search(&self) -> Vec<f64> {
        let mut start = self.guesses();
        let mut best: Option<(f64, Vec<f64>)> = None;
        for rates in 0..16 {
            for (place, rate) in start[..4].iter_mut().enumerate() {
                *rate = GUESSES[rates >> (3 - place) & 1];
            }
            let (error, found) = minimise(|parameters| self.error(parameters), &start, EPSILON);
            let least = best.as_ref().map_or(f64::INFINITY, |(least, _)| *least);
            if error < least || best.is_none() {
                best = Some((error, found));
            }
        }

        best.map(|(_, found)| found).unwrap_or(start)
    }

    /// The sum of the squared errors.
    fn error(&self, parameters: &mut [f64]) -> f64 {
        let forecast = self.forecast(0, parameters);
        let mut sum = 0.0;
        for (forecast, value) in forecast.iter().zip(&self.values).filter(|(_, value)| !value.is_nan()) {
            if forecast.is_nan() {
                return f64::INFINITY;
            }
            sum += (forecast - value) * (forecast - value);
        }
        sum
    }

    /// Computes the fitted points and `horizon` further ones. Clamps the rates and updates the seasons in
    /// `parameters`.
    fn forecast(&self, horizon: usize, parameters: &mut [f64]) -> Vec<f64> {
        for rate in &mut parameters[..4] {
            *rate = rate.clamp(0.0, 1.0);
        }

        let (rates, seasons) = parameters.split_at_mut(Fit::SEASONS);
        let alpha = rates[0];
        let beta = rates[1];
        let gamma = rates[2];
        let phi = rates[3];
        let mut level = rates[Fit::LEVEL];
        let mut trend = rates[Fit::TREND];
        let mut damping = phi;

        let mut settled = false;
        let mut y = self.values[0];
        let mut forecast = vec![y];
        for t in 1..self.values.len() + horizon {
            let m = self.season;
            let (now, ahead) = match m {
                0 => (1.0, 1.0),
                _ => (seasons[(2 * t - 2) % m], seasons[(2 * t - 2 + t % m) % m]),
            };
            let damped = level + phi * trend;
            let next_level = alpha * (y / now) + (1.0 - alpha) * damped;
            let next_trend = beta * (next_level - level) + (1.0 - beta) * phi * trend;

            if m > 0 {
                seasons[(2 * t - 2) % m] = gamma * (y / damped) + (1.0 - gamma) * now;
            }

            y = (next_level + damping * next_trend) * ahead;
            level = next_level;
            trend = next_trend;
            if !settled {
                let more = power(phi, t as u64);
                // A term this small no longer changes the sum, and all that follow are smaller.
                settled = more < damping * 1.0e-18;
                damping += more;
            }
            forecast.push(y);
        }
        forecast
    }
}

/// Computes `x` to the power `n` as Go does. The C library's result differs in the last digits, and between
/// machines.
fn power(x: f64, n: u64) -> f64 {
    if x.is_nan() || x == 0.0 || x == 1.0 || n == 1 {
        return x;
    }

    let (mut fraction, mut exponent) = libm::frexp(x);
    let mut product = 1.0;
    let mut product_exponent = 0i32;
    let mut rest = n;
    while rest != 0 {
        if exponent.abs() > 1 << 12 {
            product_exponent += exponent;
            break;
        }

        if rest & 1 == 1 {
            product *= fraction;
            product_exponent += exponent;
        }

        fraction *= fraction;
        exponent <<= 1;
        if fraction < 0.5 {
            fraction += fraction;
            exponent -= 1;
        }
        rest >>= 1;
    }

    libm::ldexp(product, product_exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_searched_counts() {
        let points = |season, times: &[Time]| {
            let forecast = HoltWinters { horizon: 1, season, interval: 10, with_fit: false };
            forecast.search_points(times) / WALKS
        };
        assert_eq!(points(0, &[0, 90_000]), 9000);
        assert_eq!(points(4, &[0, 10, 20, 30, 40]), 5);
        assert_eq!(points(4, &[0, 10, 40]), 0, "fewer points than a season");
        assert_eq!(points(0, &[0, 100_000]), 0, "too many intervals");
        assert_eq!(points(0, &[7]), 0);
    }
}
