#!/bin/bash
#SBATCH --job-name=schism --cpus-per-task=2 --mem=2G --time=60
#SBATCH --requeue --open-mode=append --signal=B:TERM@60
#
# A campaign on Slurm:  slurm.sh DIRECTORY PARTS TRIAL.toml ... --seeds A..B
# All nodes see the directory, and have schism in the path.
# The same line again runs what is missing, and only that.
set -eu
directory=$1 parts=$2
shift 2
if [ -z "${SLURM_JOB_ID:-}" ]; then # where it is typed
    mkdir -p "$directory"
    job=$(sbatch --parsable --array="1-$parts" --output="$directory/part-%a.log" "$0" "$directory" "$parts" "$@")
    # A violation is a failed job, and must not keep the rest from being merged.
    sbatch --dependency="afterany:$job" --output="$directory/merge.log" "$0" "$directory" "$parts" "$@"
elif [ -n "${SLURM_ARRAY_TASK_ID:-}" ]; then
    exec schism run "$@" --into "$directory" --part "$SLURM_ARRAY_TASK_ID/$parts" --progress none
else # when all parts have ended
    exec schism merge "$directory" --tally
fi
