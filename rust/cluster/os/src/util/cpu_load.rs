//! Measures whether the machine's CPUs are the bottleneck.

/// The CPUs count as saturated from this share of busy time. It is well below 100, because work that waits for disks
/// and sockets leaves gaps even then.
const SATURATED_PERCENT: u64 = 75;
/// A measurement covers at least this many clock ticks of all CPUs together, because the kernel counts whole ticks.
const TICKS_MIN: u64 = 40;

/// The machine's CPU times at the last measurement, and its result.
#[derive(Debug, Default)]
pub struct CpuLoad {
    /// All ticks since the boot, and the idle ones.
    ticks: Option<(u64, u64)>,
    is_saturated: bool,
}

impl CpuLoad {
    /// Whether the CPUs were saturated lately. False if the system does not tell.
    pub fn is_saturated(&mut self) -> bool {
        std::fs::read_to_string("/proc/stat").is_ok_and(|text| self.update(&text))
    }

    fn update(&mut self, stat: &str) -> bool {
        // The first line has the label, and then the ticks of: user, nice, system, idle, iowait, irq, softirq, steal.
        let fields = stat.split_ascii_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = fields.map_while(|field| field.parse().ok()).collect();
        let [_, _, _, idle, iowait, ..] = ticks[..] else {
            return false;
        };
        let now = (ticks.iter().sum::<u64>(), idle + iowait);
        let before = *self.ticks.get_or_insert(now);
        let all = now.0.saturating_sub(before.0);
        if all >= TICKS_MIN {
            let busy = all.saturating_sub(now.1.saturating_sub(before.1));
            (self.ticks, self.is_saturated) = (Some(now), busy * 100 >= all * SATURATED_PERCENT);
        }
        self.is_saturated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saturation_follows_the_idle_time_since_the_last_measurement() {
        let mut load = CpuLoad::default();
        let mut at = |(user, idle, iowait)| {
            load.update(&format!(
                "cpu  {user} 0 0 {idle} {iowait} 0 0 0 0 0\ncpu0 1 2 3"
            ))
        };
        let times = [(900, 0, 0), (990, 5, 5), (990, 15, 5), (1040, 20, 60)];
        assert_eq!(times.map(&mut at), [false, true, true, false]);
        assert!(!load.update("cpu"));
    }
}
