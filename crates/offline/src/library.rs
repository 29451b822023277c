//! The built-in templates for common rules, and tasks for Telegraf's default inputs. Their files and rule tests are in
//! `library/`, in the layout of a load directory.

macro_rules! files {
    ($directory:literal $extension:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!("../library/", $directory, "/", $name, $extension)))),*]
    };
}

/// Each with its script, whose first line says what it detects.
pub const TEMPLATES: &[(&str, &str)] = files!("templates" ".tick": "burn_rate" "disk_full_soon" "error_ratio" "silent_host" "threshold" "week_over_week");

/// Task files without `dbrps`.
pub const TELEGRAF: &[(&str, &str)] = files!("tasks" ".yaml":
    "telegraf-cpu" "telegraf-disk" "telegraf-disk-forecast" "telegraf-inodes" "telegraf-load" "telegraf-memory" "telegraf-silent");

/// The table in which the template `threshold` looks for the thresholds of single hosts.
pub const TABLE: &str = "thresholds";
