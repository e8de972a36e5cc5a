#!/usr/bin/env bash
# Regenerates two node directories written by release c9c2f13:
#
#   c9c2f13.tar.gz          a healthy node, which TestReleasedStore opens with the current code
#   c9c2f13-damaged.tar.gz  a node whose shared tree that release damaged when it merged writes
#
# Run it in a clone that has the commit. It needs curl and takes about a minute:
#
#   bash node/testdata/c9c2f13.sh
#
# Set MESHNODE_OLD_c9c2f13 to use an existing binary of that release.
#
# Each archive holds the node "desk". A second node, "laptop", makes the concurrent writes and is
# then removed from the mesh, so that desk is the only member.
set -euo pipefail
# shellcheck source=node/testdata/nodes.sh
. "$(dirname "$0")/nodes.sh" c9c2f13

sees_both() { [ "$("$1" peer ls | grep -c ' alive')" -eq 2 ]; }

new_mesh() {
	start desk
	start laptop --join "$(desk invite | awk 'END { print $NF }')"
	await sees_both desk
	await sees_both laptop
}

# diverge FIRST SECOND runs FIRST while only laptop is up, then SECOND while only desk is up, and
# reunites the nodes.
diverge() {
	stop desk
	"$1"
	stop laptop
	start desk
	"$2"
	start laptop
	await sees_both desk
	await sees_both laptop
}

remove_laptop() {
	stop laptop
	desk member remove laptop
}

# With this command on the node's PATH, maps 2 and 3 of a job never finish. Without it they do.
cat >bin/meshnode-hold <<'END'
#!/bin/sh
case $MESHNODE_TASK in 0/2 | 0/3) exec sleep 3600 ;; esac
END
chmod +x bin/meshnode-hold

# The healthy node.

mkdir -p project/src project/empty songs
printf 'read me\n' >project/readme.txt
printf '#!/bin/sh\necho hello\n' >project/src/run.sh
printf 'private\n' >project/src/secret.txt
printf 'removed\n' >project/removed.txt
: >project/zero.txt
awk 'BEGIN { for (i = 0; i < 150000; i++) print "123456789" }' >project/large.txt # several blocks
ln -s src/run.sh project/link
chmod 755 project/src/run.sh
chmod 600 project/src/secret.txt
chmod 750 project/src
find project -exec touch -h -d 2020-01-02T03:04:05Z {} +
touch -d 2021-06-07T08:09:10Z project/src/run.sh
printf 'the cat and the dog\n' >songs/1.txt
printf 'the dog and the fox\n' >songs/2.txt
printf 'a cat is a fast fox\n' >songs/3.txt
printf 'a dog is a good dog\n' >songs/4.txt
seq 1 2000 >numbers.txt
printf 'unpinned\n' >unpinned.txt

new_mesh
desk put project /project
desk rm /project/removed.txt
echo original | desk put - /notes.txt
desk kv put config/color red
desk kv put config/color blue
laptop kv put config/size 42
desk kv put config/deleted gone
desk kv delete config/deleted

edit_on_laptop() { echo 'from the laptop' | laptop put -f - /notes.txt; }
edit_on_desk() { echo 'from the desk' | desk put -f - /notes.txt; }
diverge edit_on_laptop edit_on_desk
await prints conflict desk ls /
await prints 'from the laptop' desk cat '/notes.conflict-*'
remove_laptop

songs=$(desk add songs)
desk pin --copies 2 "$(desk add numbers.txt)"
desk unpin "$(desk add unpinned.txt)"

words="tr ' ' '\n' | sed 's/\$/\t1/'"
count="awk -F '\t' '{n[\$1] += \$2} END {for (w in n) print w \"\t\" n[w]}' | LC_ALL=C sort"
run() { desk run --in "$songs" --split 20 --partitions 2 --reduce "exec:$count" "$@"; }
run --name finished --map "exec:$words"
run --name running --detach --map "exec:meshnode-hold 2>/dev/null; $words"
await prints '2 of [0-9]* done' desk job status running
desk ls -l / /project /project/src
desk pins
archive c9c2f13

# The damaged node:
#
#   /collected.txt   is listed, but has no pin, and its content was garbage collected
#   /unpinned.txt    is listed, but has no pin; its content, "unpinned\n", is still stored
#   /draft/new.txt   is an orphan, "new file\n": /draft was renamed to /final concurrently
#   /draft/plan.txt  was edited concurrently; "edited\n" has no name, only pins for this path and
#                    for /draft/plan.conflict-*.txt, which was never created
#   /final/plan.txt  is undamaged, "old\n"
#   /gone/sub/a.txt  is an orphan, "deep\n", as is /gone/sub: /gone was removed concurrently
#   /intact.txt      is undamaged, "intact\n"

# The command line cannot change a mode, so this calls the node's socket.
chmod_on_desk() {
	curl -fsS --unix-socket desk/meshnode.sock http://meshnode/v1/fs/set \
		-d "{\"path\": \"$1\", \"mode\": 384}"
}

new_mesh
echo intact | desk put - /intact.txt
echo collected | desk put - /collected.txt
echo unpinned | desk put - /unpinned.txt
desk mkdir /draft /gone
echo old | desk put - /draft/plan.txt

remove_first() { laptop rm /collected.txt; }
chmod_first() { chmod_on_desk /collected.txt; }
diverge remove_first chmod_first
await fails prints /collected.txt desk pins
collected() { desk gc --all && laptop gc --all && fails desk cat /collected.txt; }
await collected

write_inside() {
	laptop rm /unpinned.txt
	echo 'new file' | laptop put - /draft/new.txt
	echo edited | laptop put -f - /draft/plan.txt
	laptop mkdir /gone/sub
	echo deep | laptop put - /gone/sub/a.txt
}
remove_parents() {
	chmod_on_desk /unpinned.txt
	desk mv /draft /final
	desk rm -r /gone
}
diverge write_inside remove_parents
await fails prints /unpinned.txt desk pins
await prints 'new file' desk cat /draft/new.txt
await prints deep desk cat /gone/sub/a.txt
await prints /draft/plan.conflict desk pins
remove_laptop
for name in /unpinned.txt /draft/new.txt /gone/sub/a.txt /final/plan.txt; do desk cat "$name"; done
desk tree /
desk pins
archive c9c2f13-damaged
