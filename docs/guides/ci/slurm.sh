#!/bin/sh
#SBATCH --array=0-63
#SBATCH --cpus-per-task=2
#SBATCH --time=01:00:00
# Run `sbatch slurm.sh` in a folder that all nodes share. To resume a killed task:
#   sbatch --array=17 slurm.sh
# Slurm then reports an array of size 1, so this script passes the shard explicitly.
part=$((SLURM_ARRAY_TASK_ID + 1))
./target/release/seedbed sweep scenarios/library/*/storm.json --seeds 1000000 --jobs 2 --shard $part/64 --out part-$part --resume
# When all are done: ./target/release/seedbed merge part-* --out all
