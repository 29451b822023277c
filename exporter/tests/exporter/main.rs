//! Runs the real program: with recorded responses and files (`cases/*.md`), against a Docker API that misbehaves, with a
//! real `kapacitord`, and with real containers where a Docker engine can be started.

mod cases;
mod containers;
mod demonstration;
mod fake;
mod farad;
mod faults;
mod format;
mod manual;
mod program;
mod pushing;
