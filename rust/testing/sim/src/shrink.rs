//! A failing world made smaller: as few faults as possible, and an early end.
//!
//! What goes wrong is drawn in order from one generator, so a world with fewer faults begins like the whole one. The fewest faults that
//! still fail are found by halving; the same for the time at which faults end.

use crate::config::Config;
use crate::report::Report;
use crate::world::World;

/// Runs at most so many worlds to find a smaller one.
const TRIES: u32 = 24;

/// The smallest world that was found to fail in the same way, with its report, and how many worlds were run. Each bound of it was
/// tried: the world that is given back failed with all of them.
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
    /// Takes a smaller world over if it fails in the same way.
    fn attempt(&mut self, smaller: impl FnOnce(&mut Config)) -> bool {
        let mut config = self.config.clone();
        smaller(&mut config);
        let report = World::run(config.clone());
        self.tries += 1;
        let same = report.failure.is_some() && report.kind_of_failure() == self.kind;
        if same {
            (self.config, self.report) = (config, report);
        }
        same
    }
}
