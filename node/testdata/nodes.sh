# shellcheck shell=bash
# Shared by the scripts that have a release write a node directory. Its argument is the release's
# commit. It changes to a temporary folder, where source/ holds that release and bin/ is on the PATH
# of its nodes.

here=$(cd "$(dirname "$0")" && pwd)
scratch=$(mktemp -d)
declare -A pids=()
cleanup() {
	for pid in "${pids[@]}"; do kill "$pid" || true; done
	wait
	rm -rf "$scratch"
}
trap cleanup EXIT

mkdir "$scratch/source" "$scratch/bin"
git -C "$here/../.." archive "$1" | tar -C "$scratch/source" -xf -
old=MESHNODE_OLD_$1
old=${!old:-}
if [ -z "$old" ]; then
	old=$scratch/meshnode
	(cd "$scratch/source" && CGO_ENABLED=0 go build -o "$old" ./cmd/meshnode)
fi
cd "$scratch" || exit
umask 022

desk() { "$old" --dir desk "$@"; }
laptop() { "$old" --dir laptop "$@"; }

# await COMMAND... retries the command until it succeeds.
await() {
	for _ in $(seq 600); do
		if "$@" >/dev/null 2>&1; then return; fi
		sleep 0.2
	done
	echo "timed out waiting for: $*" >&2
	return 1
}

# prints PATTERN COMMAND... succeeds if the command prints a matching line.
prints() { grep -q -- "$1" <<<"$("${@:2}")"; }
fails() { ! "$@"; }

start() {
	PATH=$scratch/bin:$PATH "$old" --dir "$1" start --name "$1" --listen /ip4/127.0.0.1/tcp/0 \
		--slots 4 --allow-exec "${@:2}" >>"$1.log" 2>&1 &
	pids[$1]=$!
	await "$1" status
}

stop() {
	kill -INT "${pids[$1]}"
	wait "${pids[$1]}"
	unset "pids[$1]"
}

# archive NAME [DIR...] stops desk if it runs, and writes its directory, and any others, to NAME.tar.gz.
archive() {
	if [ -n "${pids[desk]:-}" ]; then stop desk; fi
	rm -rf desk/tmp desk/tasks desk/store/ballast # the ballast is 4 MiB of reserved space
	rm -f desk/process.json # it names the host and the binary
	mv desk node
	tar --sort=name --owner=0 --group=0 --numeric-owner -cf - node "${@:2}" | gzip -9n >"$here/$1.tar.gz"
	rm -rf node laptop
	ls -l "$here/$1.tar.gz"
}
