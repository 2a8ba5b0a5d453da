#!/bin/sh
#SBATCH --array=0-63
#SBATCH --cpus-per-task=2
#SBATCH --time=01:00:00
# sbatch slurm.sh, on a folder that all nodes share. A task that was killed goes on where it was:
#   sbatch --array=17 slurm.sh
# which is why the part is said here: of such an array, Slurm says that it has one task.
part=$((SLURM_ARRAY_TASK_ID + 1))
./target/release/seedbed sweep scenarios/library/*/quickstart.json --seeds 1000000 --jobs 2 --shard $part/64 --out part-$part --resume
# When all are done: ./target/release/seedbed merge part-* --out all
