//! Small histories that distinguish the levels, written as one string per process.

use seedbed_checkers::weak::ConsistencyLevel::{
    Causal, CausalConvergence, CausalMemory, MonotonicReads, MonotonicWrites, Pram, ReadYourWrites,
    Sequential, WritesFollowReads,
};
use seedbed_checkers::weak::{
    ConsistencyLevel, EVENTUAL_CONVERGENCE, consistent, eventually_converges, sequential,
};
use seedbed_checkers::{
    Budget, History, Kv, KvOp, KvRet, Process, Queue, QueueOp, TakeRet, Value, Verdict,
};

type KvHistory = History<KvOp<String, Value>, KvRet<Value>>;

/// `x=1` is a write, `x=1?` an indeterminate write and `x=1!` a failed write. `x:1` is a read, and
/// `x:nil` reads the initial value.
fn history_of(processes: &[&str]) -> KvHistory {
    let mut history = History::new();
    let operations = (0..).zip(processes).flat_map(|(process, line)| {
        line.split_whitespace().enumerate().map(move |(place, text)| (place, process, text))
    });
    let mut sorted: Vec<(usize, u32, &str)> = operations.collect();
    sorted.sort_by_key(|&(place, process, _)| (place, process));
    for (place, process, text) in sorted {
        let value_of = |text: &str| match text.trim_end_matches(['?', '!']) {
            "nil" => Value::Nil,
            number => Value::Int(number.parse().unwrap()),
        };
        let time_ns = u64::try_from(place * 10).unwrap();
        let process = Process::client(process);
        if let Some((key, value)) = text.split_once(':') {
            let id = history.invoke(process, time_ns, KvOp::Get(key.to_owned()));
            history.ok(id, time_ns + 5, KvRet::Value(value_of(value)));
            continue;
        }
        let (key, value) = text.split_once('=').unwrap();
        let id = history.invoke(process, time_ns, KvOp::Put(key.to_owned(), value_of(value)));
        match value.chars().last() {
            Some('?') => history.info(id, time_ns + 5),
            Some('!') => history.fail(id, time_ns + 5),
            Some(_) | None => history.ok(id, time_ns + 5, KvRet::Done),
        }
    }
    history
}

fn judge(level: ConsistencyLevel, processes: &[&str]) -> Verdict {
    consistent(level, &Kv::new(Value::Nil), &history_of(processes), Budget::default())
}

/// Asserts that the history violates exactly the `expected` levels.
fn violates(processes: &[&str], expected: &[ConsistencyLevel]) {
    let violated =
        ConsistencyLevel::ALL.into_iter().filter(|&level| !judge(level, processes).is_pass());
    let violated: Vec<ConsistencyLevel> = violated.collect();
    assert_eq!(violated, expected, "{processes:?}");
}

/// The levels that are at least causal.
const CAUSAL: [ConsistencyLevel; 4] = [Sequential, CausalMemory, CausalConvergence, Causal];

#[test]
fn the_levels_of_bouajjani_are_told_apart() {
    // "On verifying causal consistency", figure 3.
    violates(&["x=1 x:2", "x=2 x:1"], &[Sequential, CausalConvergence]);
    violates(&["z=1 x=1 y=1", "x=2 z:nil y:1 x:2"], &[Sequential, CausalMemory, Pram]);
    let reader = ["z=1 x=1 y=1", "x=2", "x:2 z:nil y:1 x:2"];
    violates(&reader, &[Sequential, CausalMemory, Pram, MonotonicWrites]);
    let relayed = ["z=1", "z:1 x=1", "x:1 y=1", "x=2", "x:2 z:nil y:1 x:2"];
    violates(&relayed, &[Sequential, CausalMemory, WritesFollowReads]);
    let none = ["x=1 y=1", "x:1 x=2", "x:2 x:1", "x:1 x:2"];
    violates(&none, &[Sequential, CausalMemory, CausalConvergence, Causal, WritesFollowReads]);
    violates(&["x=1 y=1", "x=2 y:1 x:2"], &[]);
}

#[test]
fn each_guarantee_is_broken_alone() {
    let with = |levels: &[ConsistencyLevel]| [&CAUSAL[..], &[Pram], levels].concat();
    // A process misses its own write, or reads one that it has overwritten.
    violates(&["x=1 x:nil"], &with(&[ReadYourWrites]));
    violates(&["x=1 x=2 x:1 x:2"], &with(&[ReadYourWrites]));
    // A read returns an older value than the previous read.
    let back = with(&[MonotonicReads, MonotonicWrites, WritesFollowReads]);
    violates(&["x=1", "x:1 x:nil"], &back);
    let but_causal: Vec<ConsistencyLevel> =
        back.iter().copied().filter(|&level| level != Causal).collect();
    // Weak causal consistency lets each read order concurrent writes differently.
    violates(&["x=1", "x=2", "x:1 x:2 x:1"], &but_causal);
    // The writes of one process are seen out of order, first on one key and then on two.
    violates(&["x=1 x=2", "x:2 x:1"], &with(&[MonotonicWrites]));
    violates(&["x=1 y=1", "y:1 x:nil"], &with(&[MonotonicWrites]));
    // A write is visible before the write that it depends on.
    violates(&["x=1", "x:1 y=1", "y:1 x:nil"], &[&CAUSAL[..], &[WritesFollowReads]].concat());
    // A process reads its own future write.
    violates(&["x:1 x=1"], &with(&[WritesFollowReads]));
}

#[test]
fn near_misses_hold() {
    violates(&["x=1 x:1", "x=2 x:2 x:1"], &[]);
    // Concurrent writes may be seen in either order.
    violates(&["x=1", "x=2", "x:2 x:1"], &[]);
    // Another process overwrote in between.
    violates(&["x=1 x:2 x:2", "x=2"], &[]);
    violates(&["x=1 y=1", "y:1 x:1"], &[]);
    violates(&["x=1", "x:1 y=1", "y:1 x:1"], &[]);
    violates(&["x=1 y=1", "x:1 y:nil"], &[]);
}

#[test]
fn indeterminate_and_failed_writes() {
    // An indeterminate write may take effect late or never. Once read, it has taken effect.
    violates(&["x=1?", "x:nil x:nil"], &[]);
    violates(&["x=1?", "x:nil x:1"], &[]);
    let back = [MonotonicReads, MonotonicWrites, WritesFollowReads];
    violates(&["x=1?", "x:1 x:nil"], &[&CAUSAL[..], &[Pram], &back].concat());
    // A failed write never takes effect.
    violates(&["x=1! x:nil"], &[]);
    violates(&["x=1!", "x:1"], &ConsistencyLevel::ALL);
    violates(&["x:7"], &ConsistencyLevel::ALL);
    let text = judge(MonotonicReads, &["x=1!", "x:1"]).to_string();
    assert!(text.contains("returned a value whose only write failed"), "{text}");
    let text = judge(MonotonicReads, &["x:7"]).to_string();
    assert!(text.contains("returned a value that no operation wrote"), "{text}");
}

#[test]
fn repeated_values_are_searched_for_sources() {
    // Either write of 1 may be the last.
    violates(&["x=1", "x=2", "x=1", "x:1 x:2 x:1"], &[]);
    violates(&["x=1", "x=2", "x=nil", "x:nil x:1 x:nil"], &[]);
    // Three writes cannot explain four alternating reads.
    let back = [MonotonicReads, MonotonicWrites, WritesFollowReads];
    let broken = [&CAUSAL[..3], &[Pram], &back].concat();
    let history = ["x=1", "x=2", "x=1", "x:1 x:2 x:1 x:2"];
    violates(&history, &broken);
    let text = judge(Pram, &history).to_string();
    assert!(text.starts_with("fail: pram: values repeat, and every matching"), "{text}");
}

#[test]
fn an_exhausted_budget_is_unknown() {
    let history = history_of(&["x=1", "x=2", "x=1", "x:1 x:2 x:1"]);
    for level in ConsistencyLevel::ALL.into_iter().filter(|&level| level != ReadYourWrites) {
        let verdict =
            consistent(level, &Kv::new(Value::Nil), &history, Budget { steps: 1, states: 1 });
        let Verdict::Unknown(reason) = verdict else { panic!("{level}: {verdict}") };
        assert!(reason.message.contains("budget of 1"), "{reason}");
    }
}

#[test]
fn only_sequential_supports_appends() {
    let mut history: KvHistory = History::new();
    let id = history.invoke(Process::client(1), 1, KvOp::Append("x".into(), Value::from("a")));
    history.ok(id, 2, KvRet::Done);
    let id = history.invoke(Process::client(1), 3, KvOp::Get("x".into()));
    history.ok(id, 4, KvRet::Value(Value::Nil));
    let model = Kv::new(Value::Nil);
    for level in ConsistencyLevel::ALL {
        match (level, consistent(level, &model, &history, Budget::default())) {
            (Sequential, Verdict::Fail(_)) => {}
            (_, Verdict::Unknown(reason)) => assert!(reason.message.contains("append"), "{reason}"),
            (_, verdict) => panic!("{level}: {verdict}"),
        }
    }
}

#[test]
fn other_objects_are_judged_by_search() {
    let history_of = |answers: [u64; 2]| {
        let mut history = History::new();
        for value in [1, 2] {
            let id = history.invoke(Process::client(1), value, QueueOp::Enqueue(value));
            history.ok(id, value, TakeRet::Done);
        }
        // Both enqueues complete long before the dequeues, but the check ignores real time.
        for (client, value) in (2..).zip(answers) {
            let id = history.invoke(Process::client(client), 10, QueueOp::Dequeue);
            history.ok(id, 11, TakeRet::Value(value));
            let id = history.invoke(Process::client(client), 12, QueueOp::Dequeue);
            history.ok(id, 13, TakeRet::Empty);
        }
        history
    };
    let judge = |history: History<QueueOp<u64>, TakeRet<u64>>| {
        sequential(&Queue::new(), &history, Budget::default())
    };
    assert_eq!(judge(history_of([1, 2])), Verdict::Pass);
    let text = judge(history_of([1, 1])).to_string();
    assert!(text.starts_with("fail: sequential: no valid order"), "{text}");
    assert!(text.contains("of 6 operations"), "{text}");
}

#[test]
fn stores_converge_once_writing_stops() {
    let judge = |processes: &[&str], quiet_ns| {
        eventually_converges(&Kv::new(Value::Nil), &history_of(processes), quiet_ns)
    };
    let fails = |processes: &[&str], quiet_ns, what: &str| {
        let text = judge(processes, quiet_ns).to_string();
        assert!(text.starts_with(&format!("fail: {EVENTUAL_CONVERGENCE}: ")), "{text}");
        assert!(text.contains(what), "{text}");
    };
    // Reads before the last write completes are ignored.
    assert_eq!(judge(&["x=1 x:1 x:2", "x=2 x:2 x:2"], 20), Verdict::Pass);
    assert_eq!(judge(&["x=1 x=3 x:3", "x=2 x:1 x:3"], 20), Verdict::Pass);
    fails(&["x=1 x:1 x:1", "x=2 x:2 x:2"], 20, "different values");
    assert_eq!(judge(&["x=1 x:1", "x=2 x:2 x:1"], 20), Verdict::Pass);
    // Keys need not agree with each other.
    assert_eq!(judge(&["x=1 x:1 y:2", "y=2 y:2 x:1"], 0), Verdict::Pass);
    fails(&["x=1 x:nil"], 0, "initial value");
    assert_eq!(judge(&["x=nil x:nil"], 0), Verdict::Pass);
    fails(&["x=1 x:7"], 0, "no operation wrote");
    // An indeterminate write may take effect at any time, but does not excuse other changes.
    assert_eq!(judge(&["x=1 x:1 x:2", "x=2?"], 0), Verdict::Pass);
    fails(&["x=1 x:1 x:3", "x=3 x:3 x:3", "x=2?"], 0, "different values");
    let Verdict::Unknown(reason) = judge(&["x=1 x:1"], 100) else { panic!("expected unknown") };
    assert!(reason.message.contains("no successful read"), "{reason}");
}

#[test]
fn a_read_is_not_final_while_a_slow_earlier_write_lasts() {
    let mut history = KvHistory::new();
    let put = |value| KvOp::Put("x".to_owned(), Value::Int(value));
    let slow = history.invoke(Process::client(0), 0, put(1));
    let quick = history.invoke(Process::client(1), 10, put(2));
    history.ok(quick, 15, KvRet::Done);
    let early = history.invoke(Process::client(1), 20, KvOp::Get("x".to_owned()));
    history.ok(early, 25, KvRet::Value(Value::Int(2)));
    history.ok(slow, 30, KvRet::Done);
    let last = history.invoke(Process::client(1), 40, KvOp::Get("x".to_owned()));
    history.ok(last, 45, KvRet::Value(Value::Int(1)));
    assert_eq!(eventually_converges(&Kv::new(Value::Nil), &history, 0), Verdict::Pass);
}
