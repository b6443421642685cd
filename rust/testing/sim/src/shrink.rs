//! Shrinks a failing run to fewer faults and an earlier end.
//!
//! Faults are drawn in order from one generator, so a run with a lower fault limit starts like the original. Bisection
//! finds a low limit that still fails, and then an early time at which faults end. For a run with 8 faults:
//!
//! ```text
//! limit 4: same failure   limit 2: passes   limit 3: same failure   result: 3 faults
//! ```

use crate::config::Config;
use crate::report::Report;
use crate::simulation::Simulation;

/// The maximum number of runs spent on shrinking.
const TRIES: u32 = 24;

/// Returns the smallest configuration that was run and failed in the same way as the original, its report, and the
/// number of attempts.
pub fn shrink(config: &Config, report: Report) -> (Config, Report, u32) {
    let mut best = Best {
        kind: report.kind_of_failure(),
        config: config.clone(),
        report,
        tries: 0,
    };
    let faults = best.report.faults.min(best.config.faults_max);
    if best.attempt(|config| config.faults_max = faults) {
        let mut low = 0;
        while low < best.config.faults_max && best.tries < TRIES / 2 {
            let faults_max = low + (best.config.faults_max - low) / 2;
            if !best.attempt(|config| config.faults_max = faults_max) {
                low = faults_max + 1;
            }
        }
    }
    let mut low = 0;
    let mut high = best.config.end_us.min(best.report.now_us);
    while high - low > high / 20 + 1 && best.tries < TRIES {
        let end_us = low + (high - low) / 2;
        match best.attempt(|config| config.end_us = end_us) {
            true => high = end_us,
            false => low = end_us,
        }
    }
    (best.config, best.report, best.tries)
}

struct Best {
    kind: Option<String>,
    config: Config,
    report: Report,
    tries: u32,
}

impl Best {
    /// Runs a smaller configuration, and keeps it if it fails in the same way.
    fn attempt(&mut self, smaller: impl FnOnce(&mut Config)) -> bool {
        let mut config = self.config.clone();
        smaller(&mut config);
        let report = Simulation::run(config.clone());
        self.tries += 1;
        let same = report.failure.is_some() && report.kind_of_failure() == self.kind;
        if same {
            (self.config, self.report) = (config, report);
        }
        same
    }
}
