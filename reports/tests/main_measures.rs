//! Runs without a value in the table of the main measures.

use seedbed_reports::{MeasureRow, measure_rows};
use seedbed_scenarios::run::{MainMeasure, RunRecord};
use seedbed_scenarios::sweep::Spread;
use seedbed_scenarios::util::sample::Precision;

#[test]
fn unfinished_runs_rank_last_and_unmeasured_runs_are_counted() {
    let name = "job_time_ns".to_owned();
    let mut spread = Spread::default();
    for position in 0..9 {
        let mut record = RunRecord::default();
        if position < 3 {
            record.measures.insert(name.clone(), 10.0 + position as f64);
        } else if position < 5 {
            record.unfinished.push(name.clone());
        }
        spread.add(position, &record, Precision::Exact);
    }
    let rows = measure_rows(&spread, &[MainMeasure { name, about: String::new() }]);
    let MeasureRow { median, p99, remark, .. } = &rows[0];
    assert_eq!([median, p99, remark], ["12 ns", "never", "in 5 of 9 runs; 2 runs never finished"]);
}
