#!/bin/bash -l

# One sample for each line of a sheet.
#SBATCH -J align -a 1-3%2
#SBATCH -o logs/%x_%2a.out
#SBATCH -e logs/%x_%2a.err
#SBATCH -t 10
#SBATCH -p short
sample=$(sed -n "${SLURM_ARRAY_TASK_ID}p" samples.txt)
mkdir -p results
wc -l < "data/$SLURM_ARRAY_TASK_ID.txt" > "results/$sample.count"
echo "$sample is $SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT"
echo "checked $sample" >&2
