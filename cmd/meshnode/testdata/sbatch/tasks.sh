#!/bin/bash
#SBATCH -N1 -n2
echo of | srun sh -c 'echo "$SLURM_PROCID $(cat) $SLURM_NTASKS" > rank$SLURM_PROCID; exit $((SLURM_PROCID * 5))'
