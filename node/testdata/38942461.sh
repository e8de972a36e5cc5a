#!/usr/bin/env bash
# Regenerates 38942461.tar.gz, a node directory written by release 38942461, which
# TestReleasedDurableWork opens with the current code. It holds:
#
#   the spread file /spread.txt, of three segments
#   the script "count", which was interrupted after a checkpoint
#   the Slurm array "report", which waits for that script
#   the durable actor and the Python job that 38942461.py describes
#
# Run it in a clone that has the commit. It needs Python 3.11 with pip:
#
#   bash node/testdata/38942461.sh
#
# Set MESHNODE_OLD_38942461 to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" 38942461

# With this command on the node's PATH, the script and the Python job never finish.
printf '#!/bin/sh\necho >>"%s/held"\nexec sleep 3600\n' "$scratch" >bin/meshnode-hold
chmod +x bin/meshnode-hold

# Each MiB differs from the others, and compresses to almost nothing.
for part in 1 2 3; do
	awk -v line="part 0$part" 'BEGIN { for (i = 0; i < 131072; i++) print line }'
done >spread.txt

cat >count.sh <<'END'
first=$(cat "$MESHNODE_CHECKPOINT" 2>/dev/null || echo 1)
echo "started at step $first" >>steps.txt
echo 4 >"$MESHNODE_CHECKPOINT.tmp"
mv "$MESHNODE_CHECKPOINT.tmp" "$MESHNODE_CHECKPOINT"
meshnode-hold 2>/dev/null
cat steps.txt
END

mkdir project
echo "from the project" >project/input.txt
cat >project/report.sh <<'END'
#!/bin/sh
#SBATCH --job-name=report
#SBATCH --array=1-2
#SBATCH --dependency=afterok:count
#SBATCH --export=COLOR=blue
srun echo "$SLURM_JOB_NAME $SLURM_ARRAY_TASK_ID is $COLOR $(cat input.txt)"
END

# A job carries the packages that its program has imported, so this environment has no others.
python3.11 -m venv --without-pip venv
python3.11 -m pip install -q --no-compile --target venv/lib/python3.11/site-packages cloudpickle
cp "$here/38942461.py" .

start desk
desk put --spread --copies 1 spread.txt /spread.txt
desk submit --name count --return steps.txt count.sh
(cd project && "$old" --dir ../desk submit --strict report.sh)
MESHNODE_DIR=desk PYTHONPATH=source/python venv/bin/python -B 38942461.py write
await prints '^2 ' wc -l held
sleep 5 # no command shows a checkpoint, and the node saves one about once a second
desk job ls
archive 38942461
