//! Formatting of numbers in messages.

/// A count with its noun: `1 operation`, `2 operations`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// `value / 10^decimals`, without trailing zeros.
pub fn decimal(value: u64, decimals: u32) -> String {
    let (unit, width) = (10_u64.pow(decimals), decimals as usize);
    let text = format!("{}.{:0width$}", value / unit, value % unit);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// A time such as `1.5 ms`. It is not rounded, because one nanosecond can decide whether two
/// operations are concurrent.
pub fn exact_time(time_ns: u64) -> String {
    let (decimals, unit) = match time_ns {
        ..1_000 => (0, "ns"),
        1_000..1_000_000_000 => (6, "ms"),
        _ => (9, "s"),
    };
    format!("{} {unit}", decimal(time_ns, decimals))
}

/// A memory size, rounded to whole MiB if it is at least 1 MiB.
pub fn size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{bytes} B"),
        _ => format!("{} MiB", (bytes >> 19).div_ceil(2)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_readable() {
        assert_eq!([0, 10, 20_000_000].map(exact_time), ["0 ns", "10 ns", "20 ms"]);
        assert_eq!([100, (64 << 20) - 1].map(size), ["100 B", "64 MiB"]);
        assert_eq!([1, 2].map(|count| counted(count, "time")), ["1 time", "2 times"]);
    }
}
