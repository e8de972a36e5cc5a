#!/usr/bin/env bash
# Regenerates f4779dd9.tar.gz, which TestReleasedCallsAndBackup opens with the current code. It has a node directory
# written by release f4779dd9, a backup of that directory, and the IDs of the calls in calls.json. Both directories hold:
#
#   the durable calls of f4779dd9.go: ended, failed, waiting, delayed, keyed, canceled and retried
#   a trash with the removed folder /reports, and an overwritten version of /notes.txt
#   the people grace, who owns the node, and ada, who owns the portable member "laptop"
#   the usage of a job of ada's, which has since been removed
#   the mark with which laptop announced a restart
#   the script "train", which starts in an hour, with its provenance and a variable that follows it
#
# After the backup, a call crashed the node. Only the node's directory has that call, and the evidence in crash/.
#
# Run it in a clone that has the commit. It needs Linux:
#
#   bash node/testdata/f4779dd9.sh
#
# Set MESHNODE_OLD_f4779dd9 to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" f4779dd9

mkdir source/calls
cp "$here/f4779dd9.go" source/calls/
go build -C source -o "$scratch/calls" ./calls

# Jobs record some of the submitter's paths.
mkdir home
export HOME=$scratch/home XDG_CACHE_HOME=$scratch/home/.cache PATH=/usr/bin:/bin

start desk --no-nat --portable=false
desk member owner grace
start laptop --no-nat --portable --join "$(desk invite --person ada --roles submit)"
await prints 'laptop.*ada' desk member ls

laptop submit --wait --name nap -- sleep 2
laptop job rm nap
laptop restart
await prints laptop desk peer ls
stop laptop

mkdir reports
echo "the first quarter" >reports/q1.txt
desk put reports /reports
desk rm -r /reports
for version in first second; do
	echo "the $version version" >notes.txt
	desk put --force notes.txt /notes.txt
done

# With #SBATCH directives, the job would record the name of this host.
mkdir project
echo "from the project" >project/input.txt
cat >project/train.sh <<'END'
#!/bin/sh
cat input.txt
env | grep '^FAVORITE_'
END
(
	cd project
	git init --quiet
	git add .
	git -c user.name=Grace -c user.email=grace@example.com commit --quiet --message "Add the script"
	echo "with a change" >>input.txt
	env -i PATH="$PATH" HOME="$HOME" FAVORITE_COLOR=ultramarine \
		"$old" --dir ../desk submit --name train --begin +1h --project=all train.sh
)
stop desk

./calls >calls.json

# The command line's node has none of the functions, so the open calls keep waiting.
start desk --no-nat --portable=false
desk resume
desk backup backup
desk job ls
desk usage
stop desk

fails ./calls crash 2>crash.log
grep 'a bug in the function' desk/crash/output
sed -i '2,$d' desk/crash/output # the stacks name the folders in which the program was built

# Without the laptop's last address, a test dials no port that another program may have by then.
rm -f {desk,backup}/mesh/peers
archive f4779dd9 backup calls.json
