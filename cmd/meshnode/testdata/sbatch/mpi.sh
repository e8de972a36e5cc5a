#!/bin/bash
#SBATCH --nodes=4
#SBATCH --ntasks-per-node=32
module load openmpi
echo "$SLURM_NNODES node" > nodes.txt
