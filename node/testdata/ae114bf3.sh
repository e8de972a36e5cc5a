#!/usr/bin/env bash
# Regenerates ae114bf3.tar.gz, a node directory written by release ae114bf3, which
# TestReleasedRunningWork opens with the current code. It holds:
#
#   a pinned file of three leaves, which the store keeps joined
#   an event journal with the failure of the job "broken", which has since been removed
#   the script "train", which was interrupted after its checkpoint directory was saved
#   the script "sealed", which was interrupted, with a sealed variable and a sealed credential
#   the preemptible script "filler", which never ends
#   the sticky service "web", which was answering
#
# Run it in a clone that has the commit. It needs Linux with a working sandbox, and the system's Python 3.11:
#
#   bash node/testdata/ae114bf3.sh
#
# Set MESHNODE_OLD_ae114bf3 to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" ae114bf3

# Jobs record some of the submitter's paths.
mkdir home
export HOME=$scratch/home XDG_CACHE_HOME=$scratch/home/.cache PATH=/usr/bin:/bin

# With this command on the node's PATH, the scripts never finish.
printf '#!/bin/sh\nexec sleep 3600\n' >bin/meshnode-hold
chmod +x bin/meshnode-hold

# The store joins a large file when a sandboxed task gets it in its environment. Each MiB differs from the
# others, and compresses to almost nothing.
python3.11 -m venv --without-pip venv
rm venv/bin/[Aa]ctivate*
large=venv/lib/python3.11/site-packages/large.txt
for part in 1 2 3; do
	awk -v line="part 0$part" 'BEGIN { for (i = 0; i < 131072; i++) print line }'
done >$large

start desk --allow-exec=false --sandbox
desk add $large
desk submit --wait --name environment --python-env venv -- true
desk job rm environment
ls desk/store/joined/*
stop desk
rm -rf desk/{envs,pool,sandbox}

# A node records events while it has a listener.
start desk
"$old" --dir desk events >events.log &
pids[events]=$!
fails desk submit --wait --name broken -- false
await prints 'job-failed.*broken' cat events.log
kill "${pids[events]}"
wait "${pids[events]}" || true
unset 'pids[events]'
desk job rm broken

cat >train.sh <<'END'
if [ -d state ]; then
	echo "resumed at $(cat state/step) with $(cat state/model/weights)"
else
	mkdir -p state/model
	echo "the saved weights" >state/model/weights
	echo "step 4" >state/step
fi
meshnode-hold 2>/dev/null || true
END

# A variable that the script names would not be sealed, unless it looks like a credential.
mkdir project
cat >project/sealed.sh <<'END'
#!/bin/sh
#SBATCH --export=ALL
meshnode-hold 2>/dev/null
env | grep '^FAVORITE_'
echo "a token of ${#API_TOKEN} characters"
END

echo "from the service" >page.txt
cat >web.py <<'END'
import http.server, os, socketserver

address = "127.0.0.1", int(os.environ["PORT"])
socketserver.ThreadingTCPServer(address, http.server.SimpleHTTPRequestHandler).serve_forever()
END

desk submit --name train --checkpoint state train.sh
(cd project && env -i PATH="$PATH" HOME="$HOME" FAVORITE_COLOR=ultramarine API_TOKEN="open sesame" \
	"$old" --dir ../desk submit --name sealed sealed.sh)
desk submit --name web --replicas 1 --port 8000 --ready /page.txt --sticky --file page.txt web.py
desk submit --name filler --preemptible -- sleep 3600
await prints 'saved the first checkpoint' desk job logs train
await prints '1 of 1 .*ready' desk job status web
await prints '1 running' desk job status filler
desk job ls
archive ae114bf3
