//! The shard of a sweep, from the command line or from the environment of a CI job.

use serde_with::{DeserializeFromStr, SerializeDisplay};

use super::seeds::number;

/// One shard of a sweep, such as 2 of 5. Shards are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SerializeDisplay, DeserializeFromStr)]
pub struct Shard {
    part: u64,
    parts: u64,
}

/// Looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Supported job schedulers, as `(name, index variable, first index, total variable)`.
const SERVICES: [(&str, &str, u64, &str); 5] = [
    // Use the total that only `srun` sets. `SLURM_NTASKS` would be wrong, because it is also set in
    // a batch script that starts no tasks.
    ("Slurm", "SLURM_PROCID", 0, "SLURM_STEP_NUM_TASKS"),
    ("GitLab", "CI_NODE_INDEX", 1, "CI_NODE_TOTAL"),
    ("CircleCI", "CIRCLE_NODE_INDEX", 0, "CIRCLE_NODE_TOTAL"),
    ("Buildkite", "BUILDKITE_PARALLEL_JOB", 0, "BUILDKITE_PARALLEL_JOB_COUNT"),
    ("Bitbucket", "BITBUCKET_PARALLEL_STEP", 0, "BITBUCKET_PARALLEL_STEP_COUNT"),
];

const INSTEAD: &str = "pass it explicitly, as in `--shard 2/5`";

impl Shard {
    /// The whole sweep: shard 1/1.
    pub const WHOLE: Shard = Shard { part: 1, parts: 1 };

    /// Reads `2/5`.
    ///
    /// # Errors
    /// Fails if the text is not a valid shard.
    pub fn parse(text: &str) -> Result<Shard, String> {
        let wrong = || format!("invalid shard `{text}`: write `2/5` for the second of five");
        let (part, parts) = text.split_once('/').ok_or_else(wrong)?;
        let part = number(part).map_err(|_| wrong())?;
        let parts = number(parts).ok().filter(|parts| *parts > 0).ok_or_else(wrong)?;
        if part == 0 || part > parts {
            return Err(format!("invalid shard `{text}`: use 1/{parts} to {parts}/{parts}"));
        }
        Ok(Shard { part, parts })
    }

    /// Detects the shard from the environment, and returns it with the name of its source. It never
    /// guesses, because a job that runs the wrong shard would pass unnoticed.
    ///
    /// # Errors
    /// Fails if the variables are missing, invalid or ambiguous.
    pub fn of_environment(variable: Environment<'_>) -> Result<(Shard, &'static str), String> {
        if let Some(text) = variable("SEEDBED_SHARD") {
            return Ok((Shard::parse(&text)?, "SEEDBED_SHARD"));
        }
        let tasks = variable("SLURM_STEP_NUM_TASKS").filter(|tasks| tasks != "1");
        if variable("SLURM_ARRAY_TASK_ID").is_some() && tasks.is_some() {
            return Err(format!(
                "cannot detect the shard in a Slurm array job with several tasks: {INSTEAD}"
            ));
        }
        if variable("SLURM_ARRAY_TASK_ID").is_some() {
            return Ok((Shard::of_slurm_array(variable)?, "Slurm's array"));
        }
        if variable("JOB_COMPLETION_INDEX").is_some() {
            let index = read(variable, "JOB_COMPLETION_INDEX")?;
            let total = read(variable, "SEEDBED_SHARD_TOTAL").map_err(|why| {
                format!("{why}: on Kubernetes, set it to the number of completions")
            })?;
            return Ok((Shard::numbered(index, 0, total, "Kubernetes")?, "Kubernetes"));
        }
        for (name, index, first, total) in SERVICES {
            let is_silent = variable(index).is_none() || (name == "Slurm" && tasks.is_none());
            if !is_silent {
                let (index, total) = (read(variable, index)?, read(variable, total)?);
                return Ok((Shard::numbered(index, first, total, name)?, name));
            }
        }
        Err(format!("cannot detect the shard: {INSTEAD}"))
    }

    /// The shard of a Slurm array task. Arrays with gaps or a single task are rejected: they are
    /// usually partial reruns, whose numbering differs from the original array.
    fn of_slurm_array(variable: Environment<'_>) -> Result<Shard, String> {
        let of = |name: &str| read(variable, &format!("SLURM_ARRAY_TASK_{name}"));
        let (id, count, min, max) = (of("ID")?, of("COUNT")?, of("MIN")?, of("MAX")?);
        let step = if variable("SLURM_ARRAY_TASK_STEP").is_some() { of("STEP")? } else { 1 };
        let is_whole = count > 1
            && step > 0
            && Some(max) == (count - 1).checked_mul(step).and_then(|span| span.checked_add(min));
        if !is_whole || id < min || !(id - min).is_multiple_of(step) {
            return Err(format!(
                "cannot detect the shard in a partial Slurm array of size {count}: {INSTEAD}"
            ));
        }
        Shard::numbered((id - min) / step, 0, count, "Slurm")
    }

    fn numbered(index: u64, first: u64, total: u64, who: &str) -> Result<Shard, String> {
        if total == 1 {
            return Err(format!(
                "{who} reports that this is the only job: start several, or omit --shard"
            ));
        }
        match index.checked_sub(first) {
            Some(before) if before < total => Ok(Shard { part: before + 1, parts: total }),
            _ => Err(format!("{who} reports an invalid shard, job {index} of {total}: {INSTEAD}")),
        }
    }

    /// Whether the sweep has only this shard.
    #[must_use]
    pub fn is_whole(self) -> bool {
        self.parts == 1
    }

    /// All shards of the same split, this one included.
    pub(super) fn siblings(self) -> impl Iterator<Item = Shard> {
        (1..=self.parts).map(move |part| Shard { part, ..self })
    }

    /// How many of the first `count` positions are this shard's.
    #[must_use]
    pub fn count_of(self, count: u64) -> u64 {
        // Position p belongs to part p % parts + 1.
        count.saturating_sub(self.part - 1).div_ceil(self.parts)
    }

    /// Converts a run's index in this shard to its position across all shards. Returns `None` on
    /// overflow.
    #[must_use]
    pub fn position(self, index: u64) -> Option<u64> {
        index.checked_mul(self.parts)?.checked_add(self.part - 1)
    }
}

impl Default for Shard {
    fn default() -> Shard {
        Shard::WHOLE
    }
}

impl std::str::FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        Shard::parse(text)
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.part, self.parts)
    }
}

fn read(variable: Environment<'_>, name: &str) -> Result<u64, String> {
    let text = variable(name).ok_or_else(|| format!("{name} is not set"))?;
    number(text.trim()).map_err(|_| format!("{name} must be a number, found `{text}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_share_every_position_once() {
        for (count, parts) in [(0, 3), (1, 3), (7, 3), (9, 3), (10, 1), (2, 5)] {
            let mut all: Vec<u64> = Vec::new();
            for part in 1..=parts {
                let shard = Shard::parse(&format!("{part}/{parts}")).unwrap();
                all.extend((0..shard.count_of(count)).filter_map(|index| shard.position(index)));
            }
            all.sort();
            assert_eq!(all, (0..count).collect::<Vec<u64>>(), "{count} in {parts}");
        }
        for wrong in ["0/3", "4/3", "1/0", "1", "a/b", "1/2/3", "auto", ""] {
            assert!(Shard::parse(wrong).is_err(), "{wrong}");
        }
    }

    fn said(variables: &[(&str, &str)]) -> Result<String, String> {
        let variable = |name: &str| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        };
        let found = Shard::of_environment(&variable);
        found.map(|(shard, who)| format!("{shard} {who}")).map_err(|error| error.to_string())
    }

    fn array(id: &str, count: &str, min: &str, max: &str, step: &str) -> Result<String, String> {
        said(&[
            ("SLURM_ARRAY_TASK_ID", id),
            ("SLURM_ARRAY_TASK_COUNT", count),
            ("SLURM_ARRAY_TASK_MIN", min),
            ("SLURM_ARRAY_TASK_MAX", max),
            ("SLURM_ARRAY_TASK_STEP", step),
            // Within an array each task is a batch job of its own.
            ("SLURM_PROCID", "0"),
            ("SLURM_NTASKS", "1"),
        ])
    }

    #[test]
    fn services_say_which_shard_it_is() {
        let cases: [(&[(&str, &str)], &str); 8] = [
            (&[("SEEDBED_SHARD", "2/5"), ("CI_NODE_INDEX", "1")], "2/5 SEEDBED_SHARD"),
            (&[("CI_NODE_INDEX", "1"), ("CI_NODE_TOTAL", "4")], "1/4 GitLab"),
            (&[("CIRCLE_NODE_INDEX", "0"), ("CIRCLE_NODE_TOTAL", "4")], "1/4 CircleCI"),
            (
                &[("BUILDKITE_PARALLEL_JOB", "3"), ("BUILDKITE_PARALLEL_JOB_COUNT", "4")],
                "4/4 Buildkite",
            ),
            (
                &[("BITBUCKET_PARALLEL_STEP", "1"), ("BITBUCKET_PARALLEL_STEP_COUNT", "2")],
                "2/2 Bitbucket",
            ),
            (&[("JOB_COMPLETION_INDEX", "6"), ("SEEDBED_SHARD_TOTAL", "7")], "7/7 Kubernetes"),
            (&[("SLURM_PROCID", "1"), ("SLURM_STEP_NUM_TASKS", "2")], "2/2 Slurm"),
            (
                &[
                    ("SLURM_PROCID", "0"),
                    ("SLURM_NTASKS", "1"),
                    ("CI_NODE_INDEX", "2"),
                    ("CI_NODE_TOTAL", "2"),
                ],
                "2/2 GitLab",
            ),
        ];
        for (variables, wanted) in cases {
            assert_eq!(said(variables).as_deref(), Ok(wanted), "{variables:?}");
        }
        assert_eq!(array("7", "3", "3", "7", "2").as_deref(), Ok("3/3 Slurm's array"));
    }

    #[test]
    fn what_is_not_clear_is_refused() {
        // Reject partial reruns, such as `sbatch --array=3` and `--array=0,5,9`.
        assert!(array("3", "1", "3", "3", "1").is_err());
        assert!(array("5", "3", "0", "9", "1").is_err());
        let unclear: [&[(&str, &str)]; 7] = [
            &[],
            // The first case is a batch script that starts no tasks. In the second, each array task
            // starts several tasks.
            &[("SLURM_PROCID", "0"), ("SLURM_NTASKS", "8")],
            &[("SLURM_ARRAY_TASK_ID", "1"), ("SLURM_STEP_NUM_TASKS", "4")],
            &[("JOB_COMPLETION_INDEX", "0")],
            &[("CI_NODE_INDEX", "1")],
            &[("CI_NODE_INDEX", "1"), ("CI_NODE_TOTAL", "1")],
            &[("CIRCLE_NODE_INDEX", "4"), ("CIRCLE_NODE_TOTAL", "4")],
        ];
        for variables in unclear {
            assert!(said(variables).is_err(), "{variables:?}");
        }
    }
}
