#!/bin/bash
#SBATCH --dependency=afterok:prepare
#SBATCH --export=ALL,LEVEL=3
#SBATCH --output=/dev/null
set -euo pipefail
echo "$(cat prepared.txt) at level $LEVEL" > report.txt
