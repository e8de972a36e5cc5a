#!/usr/bin/env bash
# Regenerates 155df3e6e.tar.gz, which TestReleasedQueue opens with the current code. It has a node directory written by
# release 155df3e6e, a backup of that directory, and the IDs of the calls in calls.json. Both directories hold:
#
#   the durable calls of 155df3e6e.go: ended, parked, delayed, and waiting for another attempt
#   the ended scripts "done" and "broken"
#   the script "later", which starts in an hour, and "last", which waits for it
#   the schedule "hourly" after its first run
#   the keys config/color and config/size, and a deleted one
#   the lock of /ledger.db, which "ada" holds
#   a trash with the removed folder /reports, and an overwritten version of /notes.txt
#
# Only the node's directory has the actor, the Python job and the cached results that 155df3e6e.py describes. They
# come after the backup, because their packages would double the size of the archive.
#
# Run it in a clone that has the commit. It needs curl, and Python 3.11 with pip:
#
#   bash node/testdata/155df3e6e.sh
#
# Set MESHNODE_OLD_155df3e6e to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" 155df3e6e

mkdir source/calls
cp "$here/155df3e6e.go" source/calls/
go build -C source -o "$scratch/calls" ./calls

# A job carries the packages that its program has imported, so this environment has no others.
python3.11 -m venv --without-pip venv
python3.11 -m pip install -q --no-compile --target venv/lib/python3.11/site-packages cloudpickle
cp "$here/155df3e6e.py" .

# With this command on the node's PATH, one item of the Python job never finishes.
printf '#!/bin/sh\nexec sleep 3600\n' >bin/meshnode-hold
chmod +x bin/meshnode-hold

# Jobs record some of the submitter's paths.
mkdir home
export HOME=$scratch/home XDG_CACHE_HOME=$scratch/home/.cache PATH=/usr/bin:/bin

start desk --no-nat --portable=false
desk kv put config/color blue
desk kv put config/size 42
desk kv put config/deleted gone
desk kv delete config/deleted

mkdir reports
echo "the first quarter" >reports/q1.txt
desk put reports /reports
desk rm -r /reports
for version in first second; do
	echo "the $version version" >notes.txt
	desk put --force notes.txt /notes.txt
done

desk submit --wait --name "done" -- 'echo the script has ended'
fails desk submit --wait --name broken -- 'echo the script has failed; exit 3'
desk submit --name later --begin +1h -- 'echo an hour later'
desk submit --name last --after later -- 'echo after the other'
desk submit --name hourly --cron '@every 1h' -- 'echo on the hour'
await prints 'on the hour' desk job result hourly
stop desk

./calls >calls.json

# The command line's node has none of the functions, so the open calls keep waiting.
start desk --no-nat --portable=false
desk resume
prints '"ok": *true' curl --silent --fail --unix-socket desk/meshnode.sock http://localhost/v1/fs/lock \
	--data '{"op": "acquire", "path": "/ledger.db", "holder": "ada"}'
desk backup backup

env -i HOME="$HOME" PATH="$PATH" MESHNODE_DIR=desk PYTHONPATH=source/python venv/bin/python -B 155df3e6e.py write
desk job ls

# Without its cache, the node must unpack the packages from the store.
stop desk
rm -rf desk/envs
archive 155df3e6e backup calls.json
