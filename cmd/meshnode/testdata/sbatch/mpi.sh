#!/bin/bash
#SBATCH --nodes=4
#SBATCH --ntasks-per-node=32
module load openmpi
[ "$SLURM_NNODES" -le 2 ] && echo "fewer nodes" > nodes.txt
