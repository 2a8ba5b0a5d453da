//! Checks writes and appends to one value, if all their arguments are distinguishable.

use std::cmp::Reverse;
use std::fmt;

use super::zones::{self, Cluster};
use super::{Access, CallInterval, Contradiction, Decision};
use crate::models::{Append, Call};

/// Checks a value that starts as `missing`. Returns `None` unless all of these hold:
///
/// - `missing` is empty.
/// - `access` recognizes every call.
/// - No written or appended value is a prefix of another.
///
/// Each read then splits into writes and appends in exactly one way. A write starts an *epoch*, and
/// the longest read of an epoch gives the order of its appends. An append that was never read is
/// treated like a write that was never read.
pub fn unique_appends<'a, V, O, R>(
    missing: &'a V,
    calls: &[Call<'a, O, R>],
    access: impl Fn(&Call<'a, O, R>) -> Option<Access<'a, V>>,
) -> Option<Decision>
where
    V: Append + Eq + fmt::Debug,
{
    let mut tokens = Vec::new();
    let mut reads = Vec::new();
    if !missing.bytes()?.is_empty() {
        return None;
    }
    for (call, recorded) in calls.iter().enumerate() {
        let (value, is_append) = match access(recorded)? {
            Access::Nothing => continue,
            Access::Read(value) => {
                let bytes = value.bytes()?;
                if bytes.is_empty() && value != missing {
                    return None;
                }
                reads.push(ReadBytes { call, bytes });
                continue;
            }
            Access::Write(value) => (value, false),
            Access::Append(value) => (value, true),
        };
        tokens.push(Token { bytes: value.bytes()?, call, is_append });
    }
    let code = PrefixCode::of(tokens)?;
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    match epochs(&code, reads) {
        Err(contradiction) => Some(Decision::Violated(contradiction)),
        Ok((mut clusters, is_read)) => {
            for (token, is_read) in code.tokens.iter().zip(is_read) {
                if !is_read && calls[token.call].ret.is_some() {
                    clusters.push(Cluster::of_one(token.call));
                }
            }
            Some(zones::decide(&intervals, clusters))
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Token<'a> {
    bytes: &'a [u8],
    call: usize,
    is_append: bool,
}

#[derive(Clone, Copy, Debug)]
struct ReadBytes<'a> {
    call: usize,
    bytes: &'a [u8],
}

/// A prefix-free set of tokens, sorted by their bytes.
struct PrefixCode<'a> {
    tokens: Vec<Token<'a>>,
}

impl<'a> PrefixCode<'a> {
    fn of(mut tokens: Vec<Token<'a>>) -> Option<PrefixCode<'a>> {
        tokens.sort_by_key(|token| token.bytes);
        // If token A is a prefix of any other token, A is a prefix of the next one in sorted order.
        let is_prefix_free =
            tokens.windows(2).all(|pair| !pair[1].bytes.starts_with(pair[0].bytes));
        let is_empty = tokens.first().is_some_and(|first| first.bytes.is_empty());
        (is_prefix_free && !is_empty).then_some(PrefixCode { tokens })
    }

    /// The index of the token that `bytes` starts with. The set is prefix-free, so the only
    /// candidate is the last token that sorts at or before `bytes`.
    fn first_of(&self, bytes: &[u8]) -> Option<usize> {
        let place = self.tokens.partition_point(|token| token.bytes <= bytes).checked_sub(1)?;
        bytes.starts_with(self.tokens[place].bytes).then_some(place)
    }
}

/// The position of a call within its epoch. The write has stage 0, and the k-th append has stage
/// 2k. A read that saw k appends has stage 2k + 1.
fn stage(appends: usize, is_read: bool) -> u32 {
    u32::try_from(appends * 2 + usize::from(is_read)).expect("fewer than 2^31 appends")
}

/// Returns one cluster per epoch, starting with the initial epoch. Also returns whether each token
/// was read.
fn epochs(
    code: &PrefixCode<'_>,
    reads: Vec<ReadBytes<'_>>,
) -> Result<(Vec<Cluster>, Vec<bool>), Contradiction> {
    let contradiction = |calls: Vec<usize>, why: &str| Contradiction { calls, why: why.to_owned() };
    // Sorted by epoch (`None` is the initial one), then by descending length.
    let mut by_epoch: Vec<(Option<usize>, ReadBytes<'_>)> = Vec::with_capacity(reads.len());
    for read in reads {
        let first = code.first_of(read.bytes);
        if first.is_none() && !read.bytes.is_empty() {
            return Err(contradiction(
                vec![read.call],
                "a read starts with a value that no operation wrote",
            ));
        }
        by_epoch.push((first.filter(|&place| !code.tokens[place].is_append), read));
    }
    by_epoch.sort_by_key(|(epoch, read)| (*epoch, Reverse(read.bytes.len())));
    let mut clusters = vec![Cluster::default()];
    let mut read_by: Vec<Option<usize>> = vec![None; code.tokens.len()];
    for reads in by_epoch.chunk_by(|first, second| first.0 == second.0) {
        let (epoch, longest) = reads[0];
        let mut cluster = Cluster::default();
        // The end offsets of the write and of each append within the longest read.
        let mut ends = vec![0];
        if let Some(write) = epoch {
            cluster.add(0, code.tokens[write].call);
            read_by[write] = Some(longest.call);
            ends[0] = code.tokens[write].bytes.len();
        }
        while let Some(rest) = longest.bytes.get(ends[ends.len() - 1]..).filter(|r| !r.is_empty()) {
            let Some(place) = code.first_of(rest).filter(|&place| code.tokens[place].is_append)
            else {
                return Err(contradiction(
                    vec![longest.call],
                    "a read contains a value that no operation appended",
                ));
            };
            let token = code.tokens[place];
            if let Some(before) = read_by[place].replace(longest.call) {
                return Err(contradiction(
                    vec![token.call, before, longest.call],
                    "a value was appended once but read at two positions",
                ));
            }
            cluster.add(stage(ends.len(), false), token.call);
            ends.push(ends[ends.len() - 1] + token.bytes.len());
        }
        for (_, read) in reads {
            let appends = ends.binary_search(&read.bytes.len());
            match appends {
                Ok(appends) if longest.bytes.starts_with(read.bytes) => {
                    cluster.add(stage(appends, true), read.call);
                }
                Ok(_) | Err(_) => {
                    return Err(contradiction(
                        vec![read.call, longest.call],
                        "the longer read does not begin with the shorter one",
                    ));
                }
            }
        }
        if epoch.is_none() { clusters[0] = cluster } else { clusters.push(cluster) }
    }
    Ok((clusters, read_by.iter().map(Option::is_some).collect()))
}
