#!/bin/sh
#SBATCH --array=0-63
#SBATCH --cpus-per-task=2
#SBATCH --time=01:00:00
# Run `sbatch slurm.sh NAME` in a folder that all nodes share. Each NAME, such as a date, gives fresh seeds.
# To resume a killed task:
#   sbatch --array=17 slurm.sh NAME
# Slurm then reports an array of size 1, so this script passes the shard explicitly.
name=${1:?name the sweep, for example by its date}
part=$((SLURM_ARRAY_TASK_ID + 1))
./target/release/seedbed sweep scenarios/library/*/storm.json --seeds 1000000 --campaign $name --jobs 2 --shard $part/64 --out $name/part-$part --resume
# When all are done: ./target/release/seedbed merge NAME/part-* --out NAME/all
