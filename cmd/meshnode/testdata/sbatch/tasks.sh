#!/bin/bash
#SBATCH -N1 -n2
srun sh -c 'echo "$SLURM_PROCID of $SLURM_NTASKS" > rank$SLURM_PROCID; exit $((SLURM_PROCID * 5))'
