#!/usr/bin/env bash
# Regenerates cabddc15.tar.gz, a node directory written by release cabddc15, which
# TestReleasedBatchWork opens with the current code. It holds:
#
#   the secret TOKEN
#   the script "count", which uses that secret, and was interrupted after a checkpoint
#   the Python job and the cached results that cabddc15.py describes
#
# Run it in a clone that has the commit. It needs Python 3.11 with pip:
#
#   bash node/testdata/cabddc15.sh
#
# Set MESHNODE_OLD_cabddc15 to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" cabddc15

# With this command on the node's PATH, the script and one item of the Python job never finish.
printf '#!/bin/sh\nexec sleep 3600\n' >bin/meshnode-hold
chmod +x bin/meshnode-hold

cat >count.sh <<'END'
first=$(cat "$MESHNODE_CHECKPOINT" 2>/dev/null || echo 1)
echo 4 >"$MESHNODE_CHECKPOINT.tmp"
mv "$MESHNODE_CHECKPOINT.tmp" "$MESHNODE_CHECKPOINT"
meshnode-hold 2>/dev/null
echo "started at step $first with a token of ${#TOKEN} characters"
END

# A job carries the packages that its program has imported, so this environment has no others.
python3.11 -m venv --without-pip venv
python3.11 -m pip install -q --no-compile --target venv/lib/python3.11/site-packages cloudpickle
cp "$here/cabddc15.py" .

start desk
printf 'open sesame' | desk secret set TOKEN
desk submit --name count --secret TOKEN count.sh
MESHNODE_DIR=desk PYTHONPATH=source/python venv/bin/python -B cabddc15.py write
sleep 5 # no command shows a checkpoint, and the node saves one about once a second
desk job ls
archive cabddc15
