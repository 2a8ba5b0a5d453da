//! Translates the settings of disk faults and message faults for the kernel.

use seedbed_format::{self as format, Latency, Nanos, Targets, Traffic};
use seedbed_sim::Distribution;
use seedbed_sim::control::{DiskFault, FailureMode, Rate, Shaping, SpaceLimit};

use crate::setup::build::duration;

/// A disk fault whose hosts are not resolved yet.
pub(crate) struct DiskSettings<'a> {
    pub(crate) select: &'a Targets,
    pub(crate) fault: DiskFault,
    /// Restricts bit rot to this range of each file.
    pub(crate) bytes: Option<(u64, u64)>,
}

impl<'a> DiskSettings<'a> {
    fn new(select: &'a Targets, mode: FailureMode, files: Option<&str>) -> Self {
        let fault = DiskFault::new(mode, 0).of_files(files.unwrap_or_default());
        DiskSettings { select, fault, bytes: None }
    }
}

impl<'a> From<&'a format::LostWrites> for DiskSettings<'a> {
    fn from(fault: &'a format::LostWrites) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        DiskSettings::new(&fault.select, FailureMode::LostWrites(rate), fault.files.as_deref())
    }
}

impl<'a> From<&'a format::TornWrites> for DiskSettings<'a> {
    fn from(fault: &'a format::TornWrites) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        DiskSettings::new(&fault.select, FailureMode::TornWrites(rate), fault.files.as_deref())
    }
}

impl<'a> From<&'a format::MisdirectedWrites> for DiskSettings<'a> {
    fn from(fault: &'a format::MisdirectedWrites) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        DiskSettings::new(
            &fault.select,
            FailureMode::MisdirectedWrites(rate),
            fault.files.as_deref(),
        )
    }
}

impl<'a> From<&'a format::WriteErrors> for DiskSettings<'a> {
    fn from(fault: &'a format::WriteErrors) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        DiskSettings::new(&fault.select, FailureMode::WriteErrors(rate), fault.files.as_deref())
    }
}

impl<'a> From<&'a format::FailedSync> for DiskSettings<'a> {
    fn from(fault: &'a format::FailedSync) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        DiskSettings::new(&fault.select, FailureMode::FailedSyncs(rate), fault.files.as_deref())
    }
}

impl<'a> From<&'a format::ReadErrors> for DiskSettings<'a> {
    fn from(fault: &'a format::ReadErrors) -> Self {
        let rate = Rate { chance: fault.chance, times_max: fault.times };
        let mode = FailureMode::ReadErrors { rate, sticky: fault.sticky };
        DiskSettings::new(&fault.select, mode, fault.files.as_deref())
    }
}

impl<'a> From<&'a format::BitRot> for DiskSettings<'a> {
    fn from(fault: &'a format::BitRot) -> Self {
        let mode = FailureMode::BitRot { within: Vec::new(), places: fault.places };
        DiskSettings {
            bytes: fault.bytes,
            ..DiskSettings::new(&fault.select, mode, fault.files.as_deref())
        }
    }
}

impl<'a> From<&'a format::DiskFull> for DiskSettings<'a> {
    fn from(fault: &'a format::DiskFull) -> Self {
        let free = SpaceLimit::Free(fault.free.unwrap_or_default().0);
        let limit = fault.capacity.map_or(free, |size| SpaceLimit::Capacity(size.0));
        DiskSettings::new(&fault.select, FailureMode::Full(limit), None)
    }
}

impl<'a> From<&'a format::DiskSlow> for DiskSettings<'a> {
    fn from(fault: &'a format::DiskSlow) -> Self {
        // Validation has checked the range of the factor.
        let percent = (fault.factor.unwrap_or(1.0) * 100.0).round() as u32;
        let by = duration(fault.by.unwrap_or_default());
        DiskSettings::new(&fault.select, FailureMode::Slow { percent, by }, None)
    }
}

impl<'a> From<&'a format::DiskStuck> for DiskSettings<'a> {
    fn from(fault: &'a format::DiskStuck) -> Self {
        DiskSettings::new(&fault.select, FailureMode::Stuck, None)
    }
}

/// A fault that affects a share of the messages, before its links are resolved.
pub(crate) struct ShapingSettings<'a> {
    pub(crate) shaping: Shaping,
    pub(crate) traffic: Traffic<'a>,
    /// Further words for its description, with a leading space. May be empty.
    pub(crate) details: String,
}

impl<'a> From<&'a format::Loss> for ShapingSettings<'a> {
    fn from(fault: &'a format::Loss) -> Self {
        let details = fault.correlation.map(|share| format!(" with correlation {share}"));
        let loss_correlation = fault.correlation.unwrap_or_default();
        let shaping = Shaping { loss: fault.chance, loss_correlation, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details: details.unwrap_or_default() }
    }
}

impl<'a> From<&'a format::Reorder> for ShapingSettings<'a> {
    fn from(fault: &'a format::Reorder) -> Self {
        let reorder_delay = fault.by.as_ref().map(Latency::distribution);
        let details = reorder_delay.as_ref().map(|by| format!(" by {}", describe_delay(by)));
        let shaping = Shaping { reorder: fault.chance, reorder_delay, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details: details.unwrap_or_default() }
    }
}

impl<'a> From<&'a format::Delay> for ShapingSettings<'a> {
    fn from(fault: &'a format::Delay) -> Self {
        let delay = fault.by.distribution();
        let details = format!(" by {}", describe_delay(&delay));
        let shaping = Shaping { delay, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details }
    }
}

impl<'a> From<&'a format::Duplicate> for ShapingSettings<'a> {
    fn from(fault: &'a format::Duplicate) -> Self {
        let shaping = Shaping { duplicate: fault.chance, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details: String::new() }
    }
}

impl<'a> From<&'a format::Corrupt> for ShapingSettings<'a> {
    fn from(fault: &'a format::Corrupt) -> Self {
        let shaping = Shaping { corrupt: fault.chance, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details: String::new() }
    }
}

impl<'a> From<&'a format::Misdirect> for ShapingSettings<'a> {
    fn from(fault: &'a format::Misdirect) -> Self {
        let shaping = Shaping { misdirect: fault.chance, ..Shaping::default() };
        ShapingSettings { shaping, traffic: fault.traffic(), details: String::new() }
    }
}

pub(crate) fn describe_delay(delay: &Distribution) -> String {
    match delay {
        Distribution::Constant(time) => Nanos(*time).to_string(),
        Distribution::Uniform { min, max } => format!("{} to {}", Nanos(*min), Nanos(*max)),
        Distribution::Exponential { mean, .. } => format!("about {}", Nanos(*mean)),
        _ => format!("about {}", Nanos(delay.mean_ns()).approximate()),
    }
}
