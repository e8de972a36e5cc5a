package race

import (
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// In these races, each entrant has its own installation in $OUT.site, and its own cache.
const (
	asInstalled = `unset PYTHONDONTWRITEBYTECODE PYTHONPYCACHEPREFIX &&
		export PYTHONPATH="$OUT.site" XDG_CACHE_HOME="$OUT.cache" && `
	compilePackage = asInstalled + `exec "$PYTHON" -m compileall -f -q "$OUT.site"`
	startPool      = asInstalled + `exec "$PYTHON" bench/rivals/pool_start.py "$1"`
)

// firstPoolRace has new nodes and an empty cache, so the program builds worker.pyz and the nodes fetch it.
var firstPoolRace = race{
	name: "first-pool", workload: "Python: %d answer of the first pool after an installation; its rival is --release-bin",
	size: 1, releaseTarget: 0.45,
	ours: entrant{name: meshName, on: binary, ownMesh: true, prepare: installPackage, run: firstAnswer(meshName)},
}

var laterPoolRace = race{
	name: "later-pool", workload: "Python: %d answer of a new pool, after an earlier program had one", size: 1,
	ours: entrant{name: meshName, on: binary, prepare: useInstallation, run: firstAnswer(meshName)},
	rivals: []entrant{
		{name: "multiprocessing", run: firstAnswer("multiprocessing")},
		{name: "Ray", run: firstAnswer("Ray")},
	},
}

// installPackage copies the entrant's Python package and compiles its bytecode, as pip does.
func installPackage(l *lap) {
	source := l.packageDir()
	if source == "" {
		return // it is installed already
	}
	l.Must(os.CopyFS(filepath.Join(l.out+".site", "meshnode"), os.DirFS(filepath.Join(source, "meshnode"))))
	l.shell(compilePackage)
}

// useInstallation installs the package, and fills the caches with a first pool.
func useInstallation(l *lap) {
	installPackage(l)
	l.shell(startPool, meshName)
	l.awaitJobs(l.submitter())
}

// firstAnswer times a program from its launch until its pool of the given kind has answered a call.
func firstAnswer(kind string) func(*lap) float64 {
	return func(l *lap) float64 {
		out, whole := l.shell(startPool, kind)
		nanoseconds, err := strconv.ParseInt(out, 10, 64)
		l.Must(err)
		l.add("Exit", "s", whole)
		return time.Unix(0, nanoseconds).Sub(l.launched).Seconds()
	}
}
