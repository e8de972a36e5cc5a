package race

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// In this race, $IN has a project and a home directory. Each entrant runs the project's script on a bare machine,
// and is timed when it does so again after an edit. The script prints its own version and a checksum of all files.
const (
	editFileBytes = 30_000
	editDirFiles  = 30

	inProject  = `cd "$IN/project" && ` + ownHome + `unset XDG_CACHE_HOME VIRTUAL_ENV CONDA_PREFIX && `
	editScript = `printf 'export LC_ALL=C\necho %s\ncat d*/* | cksum\n' "$1" >"$IN/project/edit.sh"`
	// The versions differ in size, because rsync overlooks an edit that keeps both the size and the second.
	firstVersion, secondVersion = "old", "edited"

	submitEdit = inProject + `"$MESHNODE" submit --wait --project -- sh edit.sh >"$OUT"`

	// The daemon serves the one connection that is its standard input.
	rsyncReceiver = `printf '[home]\npath = %s\nuse chroot = no\nread only = no\nuid = 0\ngid = 0\n' "$HOME" >rsyncd.conf &&
		exec rsync --daemon --config rsyncd.conf --log-file /dev/null`
	rsyncPort, taskPort = ":7001", ":7002"
)

var editRace = race{
	name: "edit", workload: "a second run of submit --project, after one line changed among %d files of 30 kB", size: 3000,
	generate: writeProject,
	ours:     entrant{name: meshName, on: bareNode, prepare: runThenEdit(script(submitEdit)), run: script(submitEdit)},
	rivals:   []entrant{{name: "rsync", on: bareHost, setup: "command -v rsync", prepare: runThenEdit(byRsync), run: byRsync}},
}

// writeProject writes the project. The right answer is that of the edited script on this machine.
func writeProject(l *lap) inputs.Check {
	l.Must(cluster.CheckNamespaces())
	l.Must(os.MkdirAll(filepath.Join(l.in, "home"), 0o755))
	content := inputs.RandomBytes(l.size*editFileBytes, l.seed)
	for i := range l.size {
		dir := filepath.Join(l.in, "project", fmt.Sprintf("d%d", i/editDirFiles))
		l.Must(os.MkdirAll(dir, 0o755))
		l.Must(inputs.Create(filepath.Join(dir, fmt.Sprintf("f%d", i)), func(w io.Writer) error {
			_, err := io.CopyN(w, content, editFileBytes)
			return err
		}))
	}

	l.shell(editScript, secondVersion)
	l.shell(inProject + `sh edit.sh >"$OUT"`)
	same := inputs.SameAsFirst()
	l.Must(same(l.out))
	return same
}

// runThenEdit returns the step that runs the first version of the script, checks its answer, and edits it.
func runThenEdit(run func(*lap) float64) func(*lap) {
	return func(l *lap) {
		l.shell(editScript, firstVersion)
		run(l)
		l.shell(inProject + `sh edit.sh | cmp - "$OUT"`)
		if m := l.submitter(); m != nil {
			l.awaitJobs(m)
		}
		l.shell(editScript, secondVersion)
	}
}

// byRsync updates the project on the bare host, and runs its script there.
func byRsync(l *lap) float64 {
	files, task := l.mesh.Network.Address(1)+rsyncPort, l.mesh.Network.Address(1)+taskPort
	daemon := l.listen(files, rsyncReceiver)
	defer daemon.stop()
	runner := l.listen(task, "cd project && exec sh edit.sh")
	defer runner.stop()

	const both = `rsync -a --delete project "rsync://$1/home/" && exec "$2" call "$3" true`
	sender := l.mesh.Command(0, "sh", "-c", both, "sh", files, l.socket(), task)
	_, seconds := l.shell(`cd "$IN" && exec "$@" >"$OUT"`, sender.Args...)
	daemon.wait()
	runner.wait()
	return seconds
}
