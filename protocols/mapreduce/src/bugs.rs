//! Published bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    DirectOutput = "direct-output" breaks "outputs-whole" {
        about: "A reduce task writes directly to the final file instead of to a temporary one.",
        source: "the paper, section 3.3, without the atomic rename",
    }
    EveryAttemptCommits = "every-attempt-commits" breaks "commit-once" {
        about: "Every attempt of a reduce task commits its output, even if another attempt \
             already has.",
        source: "apache/spark#4066 (SPARK-4879), #16912",
    }
    LostMapsForgotten = "lost-maps-forgotten" breaks "clients-finished" {
        about: "When a worker fails, its completed map tasks are not run again, although their \
             output is lost.",
        source: "the paper, section 3.3, with half of the rule",
    }
    CommitReopened = "commit-reopened" breaks "commit-once" {
        about: "When a worker fails, its committed reduce tasks are run and committed again.",
        source: "apache/spark#36564 (SPARK-39195)",
    }
    KilledPublishes = "killed-publishes" breaks "outputs-whole" {
        about: "A cancelled reduce task reports its partial output as complete.",
        source: "apache/hive#4899 (HIVE-27899)",
    }
    LateReportWins = "late-report-wins" breaks "clients-finished" {
        about: "A late report from a worker presumed dead overwrites the newer location of a map \
             task's output.",
        source: "the paper, section 3.3: completions of done tasks are ignored",
    }
    ReportsCounted = "reports-counted" breaks "outputs-complete" {
        about: "The coordinator counts reports instead of tasks, so a task can count twice.",
        source: "a common mistake in lab 1 of MIT 6.5840",
    }
    OverForgotten = "over-forgotten" breaks "commit-once" {
        about: "A restarted coordinator runs all jobs again, even those already reported as \
             complete.",
        source: "MAPREDUCE-4819",
    }
    MapsTakenTwice = "maps-taken-twice" breaks "outputs-whole" {
        about: "A reduce task consumes the output of every attempt of a map task.",
        source: "apache/spark#22112 (SPARK-23243), the deterministic half",
    }
}
