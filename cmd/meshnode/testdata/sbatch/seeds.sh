#!/bin/sh
#SBATCH --array 0-20:10
#SBATCH --time 0-01
echo "seed $((100 + SLURM_ARRAY_TASK_ID)), step $SLURM_ARRAY_TASK_STEP, job $((SLURM_JOB_ID - SLURM_ARRAY_JOB_ID))"
