#!/usr/bin/env bash
# Regenerates 78c05abf.tar.gz, the directories of two nodes of release 78c05abf, which
# TestReleasedOpenWork opens with the current code. They hold:
#
#   the job "ranks" on both nodes, which was interrupted after a checkpoint
#   the service "web", which was answering
#   the schedule "hourly" after its first run, with a project, a virtual environment and a sealed variable
#   the job "image", which starts in an hour, in an image of two layers
#
# Run it in a clone that has the commit. It needs Linux on amd64 with namespaces, gcc, and the system's
# Python 3.11, because that of uv or conda would be stored too:
#
#   bash node/testdata/78c05abf.sh
#
# Set MESHNODE_OLD_78c05abf to use an existing binary of that release.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" 78c05abf

# Jobs record some of the submitter's paths.
mkdir home
export HOME=$scratch/home XDG_CACHE_HOME=$scratch/home/.cache PATH=/usr/bin:/bin

# With this command on the nodes' PATH, the ranks never finish.
printf '#!/bin/sh\nexec sleep 3600\n' >bin/meshnode-hold
chmod +x bin/meshnode-hold

cat >ranks.sh <<'END'
first=$(cat "$MESHNODE_CHECKPOINT" 2>/dev/null || echo 1)
echo "rank $NODE_RANK of $NNODES started at step $first" >>"steps-$NODE_RANK.txt"
echo 4 >"$MESHNODE_CHECKPOINT.tmp"
mv "$MESHNODE_CHECKPOINT.tmp" "$MESHNODE_CHECKPOINT"
meshnode-hold 2>/dev/null
cat "steps-$NODE_RANK.txt"
END

echo "from the service" >page.txt
cat >web.py <<'END'
import http.server, os, socketserver

address = "127.0.0.1", int(os.environ["PORT"])
socketserver.ThreadingTCPServer(address, http.server.SimpleHTTPRequestHandler).serve_forever()
END

# An installed package travels as an archive, and the rest of an environment as a tree. This has both.
mkdir project
python3.11 -m venv --without-pip project/.venv
rm project/.venv/bin/[Aa]ctivate*
(
	cd project/.venv/lib/python3.11/site-packages
	info=installed-1.0.dist-info
	mkdir $info
	echo 'TEXT = "from a package"' >installed.py
	echo 'TEXT = "from the tree"' >copied.py
	printf 'Metadata-Version: 2.1\nName: installed\nVersion: 1.0\n' >$info/METADATA
	printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >$info/WHEEL
	printf '%s,,\n' installed.py $info/{METADATA,WHEEL,RECORD} >$info/RECORD
)
printf 'from the project' >project/input.txt
cat >project/hourly.py <<'END'
import os

import copied, installed

token = os.environ["API_TOKEN"][::-1]  # logs hide the value itself
print(installed.TEXT, copied.TEXT, open("input.txt").read(), token, sep=", ")
END

# The image's only program prints /message, which the upper layer replaces.
mkdir lower upper image
gcc -nostdlib -static -s -o lower/show -x assembler - <<'END'
	.globl _start
_start:	mov $2, %eax; lea path(%rip), %rdi; xor %esi, %esi; syscall             # open
	mov %eax, %edi; xor %eax, %eax; lea -64(%rsp), %rsi; mov $64, %edx; syscall # read
	mov %eax, %edx; mov $1, %eax; mov $1, %edi; syscall                         # write
	mov $60, %eax; xor %edi, %edi; syscall                                      # exit
path:	.asciz "/message"
END
echo "from the lower layer" >lower/message
echo "from the upper layer" >upper/message
for layer in lower upper; do
	tar -C $layer --owner=0 --group=0 --numeric-owner -cf image/$layer.tar .
done
digest() { echo "sha256:$(sha256sum "image/$1.tar" | cut -d' ' -f1)"; }
cat >image/config.json <<END
{"os": "linux", "architecture": "amd64", "config": {"Entrypoint": ["/show"]},
 "rootfs": {"type": "layers", "diff_ids": ["$(digest lower)", "$(digest upper)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["show:1"], "Layers": ["lower.tar", "upper.tar"]}]' >image/manifest.json
tar -C image -cf image.tar manifest.json config.json lower.tar upper.tar

start desk
start laptop --join "$(desk invite)"
await prints laptop desk peer ls
desk submit --name ranks --nodes 2 --return 'steps-*.txt' ranks.sh
await prints 'saved the first checkpoint' desk job logs ranks
stop laptop # now, so that it gets no copy of the other jobs

desk submit --name web --replicas 1 --port 8000 --ready /page.txt --file page.txt web.py
(cd project && API_TOKEN="open sesame" "$old" --dir ../desk submit --name hourly --cron '@every 1h' --project \
	--python-env .venv hourly.py)
desk submit --name image --begin +1h --image docker-archive:image.tar
await prints '1 of 1 .*ready' desk job status web
await prints 'from the tree' desk job result hourly
desk job ls

# Without its cache, the node must unpack the environment from the store.
rm -rf desk/envs laptop/{envs,tmp,tasks,store/ballast}
archive 78c05abf laptop
