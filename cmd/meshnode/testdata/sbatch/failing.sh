#!/bin/bash
#SBATCH --output=/scratch/project/failing.out
set -e
#SBATCH --array=1-5
echo "index ${SLURM_ARRAY_TASK_ID:-none}"
exit 7
