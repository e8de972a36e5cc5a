#!/bin/bash
#SBATCH --time=0:02
#SBATCH --output=overtime.out
echo started
sleep 600
