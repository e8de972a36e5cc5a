#!/bin/bash
#SBATCH --job-name=serial_test    # Job name
#SBATCH --mail-type=END,FAIL      # Mail events
#SBATCH --ntasks=1                # A single CPU
#SBATCH --mem=200mb               # Memory
#SBATCH --time=00:05:00           # hours:minutes:seconds
#SBATCH --output=serial_%j.log    # Standard output and error
cd $SLURM_SUBMIT_DIR
echo "$SLURM_JOB_NAME has $SLURM_MEM_PER_NODE MB"
sort data/1.txt > sorted.txt
