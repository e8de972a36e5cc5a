#!/bin/bash
#SBATCH --nodes=1
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=2
#SBATCH --mem-per-cpu=100M
#SBATCH --account="physics lab"
export OMP_NUM_THREADS=${SLURM_CPUS_PER_TASK:-1}
srun --cpu-bind=cores -c "$SLURM_CPUS_PER_TASK" sh -c 'echo $OMP_NUM_THREADS $SLURM_MEM_PER_NODE' > threads.txt
