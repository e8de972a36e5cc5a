package race

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// race is a workload and the programs that compete on it.
type race struct {
	name     string
	workload string // a description, with a verb for the size
	size     int    // at --scale 1
	nodes    int    // the default of --nodes, if it is not the usual one
	// input writes a new input to a path, and returns the check of an answer. It is nil if the entrants
	// make their own input and check their own answer.
	input func(path string, size int, seed uint64) (inputs.Check, error)
	// generate replaces input if writing it takes a script. It may use l.out as a scratch path.
	generate func(l *lap) inputs.Check
	ours     entrant
	rivals   []entrant

	cpuBound  bool // the race measures scaling, with or without --scaling
	faults    bool // its jobs obey --kill and --churn
	needsVenv bool
	warm      bool // no entrant's time includes the start of its program; otherwise every entrant's does
	paused    bool // --pause passes between each entrant's preparation and its run

	modes modeList // replaces --modes, if the race is about the sandbox
	// sandboxCost is the seconds that the first of those modes may take longer than the second.
	sandboxCost float64
	// releaseTarget is the target against --release-bin; 0 means none.
	releaseTarget float64
}

// about describes the race for the help.
func (r race) about() string {
	text := fmt.Sprintf(r.workload, r.size)
	if r.nodes > 0 {
		text += fmt.Sprintf(" (--nodes %d)", r.nodes)
	}
	if r.warm {
		return text + " [warm]"
	}
	return text + " [cold]"
}

// canLeaveOut reports whether the race has a rival of that name, on which its check does not depend.
func (r race) canLeaveOut(name string) bool {
	return slices.ContainsFunc(r.rivals, func(e entrant) bool { return e.name == name && !e.reference })
}

// entrant does a race's work.
type entrant struct {
	name string
	// run reads l.in, writes l.out, and returns the seconds that count.
	run   func(l *lap) float64
	on    meshKind
	nodes int // 0 means --nodes
	// The heat sets these two for the entrants on a meshnode binary.
	mode    mode
	release bool // it runs --release-bin and --release-source
	// ownMesh gives each lap a new mesh, which stops before the next entrant starts. The lap then pays
	// for no earlier trial's data, and its background work slows no rival.
	ownMesh bool
	// setup is a script that runs first. If it fails, the entrant is reported as not installed.
	setup string
	// prepare runs once the mesh is up. Its time and costs do not count. It may be nil.
	prepare func(l *lap)

	keeps string // what it still has after a crash, if the race is about that

	optional  bool // it runs only if --rivals names it
	reference bool // its answer is the expected one

	target float64 // the largest acceptable ratio of meshnode's time to this rival's; 0 means none
	// sandboxTarget replaces target for sandboxed nodes, unless the rival has such nodes too.
	sandboxTarget float64
	slack         float64 // seconds by which meshnode may be slower than this rival, whatever the ratio
	minRate       float64 // items per second that the entrant must reach
}

// meshKind says which nodes an entrant needs.
type meshKind int

const (
	noMesh      meshKind = iota
	binary               // processes of the meshnode binary
	thisProgram          // this process and copies of it
	bareNode             // a new submitter, and a new node on a bare machine behind a link
	bareHost             // the same two machines without nodes
)

// isBinary reports whether the nodes are processes of the meshnode binary.
func (k meshKind) isBinary() bool { return k == binary || k == bareNode }

const (
	releaseName = "release"
	meshName    = "meshnode"
	oneNodeName = "one node"
)

// mesh returns meshnode's entrant, on processes of its binary.
func mesh(run func(*lap) float64) entrant { return entrant{name: meshName, run: run, on: binary} }

// script runs a shell script, whose environment is that of [lap.command].
func script(text string) func(*lap) float64 {
	return func(l *lap) float64 {
		_, seconds := l.shell(text)
		return seconds
	}
}

// python runs a Python program that prints its own time in seconds, which excludes its start-up.
func python(args ...string) func(*lap) float64 {
	return func(l *lap) float64 {
		out, _ := l.shell(`exec "$PYTHON" "$@"`, args...)
		seconds, err := strconv.ParseFloat(out, 64)
		l.Must(err)
		return seconds
	}
}

// tools maps the programs that scripts find in $BIN to their sources.
var tools = map[string]string{
	"map":    "examples/wordcount/map.go",
	"reduce": "examples/wordcount/reduce.go",
	"burn":   "bench/rivals/burn.go",
	"count":  "bench/rivals/count.go",
}

// command returns the command of a shell script. Its environment has:
//
//   - IN and OUT, the paths of the input and the answer;
//   - SIZE, SEED, WORKERS, CORES, and the flags PYTHON, WARMUP and MEMORY;
//   - the variables of [lap.pythonEnv], and the locale of a task;
//   - BIN, a directory with the tools that the script mentions;
//   - on a mesh, MESHNODE, the binary, and MESHNODE_DIR and OTHER_DIR, the directories of two nodes.
func (l *lap) command(text string, args ...string) *exec.Cmd {
	args = append([]string{"sh", "-c", text, "sh"}, args...)
	if l.scaling { // the client must not gain a core that the nodes lack
		args = append([]string{"taskset", "-c", "0-" + strconv.Itoa(l.nodeCount()-1)}, args...)
	}
	cmd := exec.CommandContext(l.Context(), args[0], args[1:]...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // a rival then stops its cluster
	cmd.WaitDelay = 20 * time.Second
	cmd.Env = append(withTaskLocale(os.Environ()), "IN="+l.in, "OUT="+l.out, "TMPDIR="+filepath.Dir(l.Dir),
		"SIZE="+strconv.Itoa(l.size), "SEED="+strconv.FormatUint(l.seed, 10),
		"WORKERS="+strconv.Itoa(l.nodeCount()*l.slots), "CORES="+strconv.Itoa(runtime.NumCPU()),
		"PYTHON="+l.python, "WARMUP="+strconv.Itoa(l.Warmup), "MEMORY="+l.sortMemory)
	cmd.Env = append(cmd.Env, l.pythonEnv()...)
	for name, source := range tools {
		if strings.Contains(text, "$BIN/"+name) {
			cmd.Env = append(cmd.Env, "BIN="+filepath.Dir(l.Build(name, source)))
		}
	}
	if source := l.packageDir(); source != "" {
		cmd.Env = append(cmd.Env, "PYTHONPATH="+source)
	}
	if m := l.submitter(); m != nil {
		other := l.mesh.Members[len(l.mesh.Members)-1]
		cmd.Env = append(cmd.Env, "MESHNODE="+l.binary(), "MESHNODE_DIR="+m.Home, "OTHER_DIR="+other.Home)
	}
	return cmd
}

// withTaskLocale replaces the locale of an environment with the one that a node gives its commands. Even
// /bin/true loads its locale, so a rival in the C locale would have less to do.
func withTaskLocale(env []string) []string {
	env = slices.DeleteFunc(env, func(pair string) bool {
		return strings.HasPrefix(pair, "LC_") || strings.HasPrefix(pair, "LANG=")
	})
	return append(env, shellcmd.DefaultLocale)
}

// pythonEnv returns the variables that put --python first on PATH. The meshnode command then finds that
// interpreter, and a sandboxed node lets its tasks read it.
func (l *lap) pythonEnv() []string {
	python, err := exec.LookPath(l.python)
	if err != nil {
		return nil // many races need none
	}
	dir, err := filepath.Abs(filepath.Dir(python))
	l.Must(err)
	return []string{"PATH=" + dir + string(filepath.ListSeparator) + os.Getenv("PATH"), "VIRTUAL_ENV="}
}

// binary returns the path of the entrant's meshnode binary.
func (l *lap) binary() string {
	if l.entrant.release {
		return l.Program(l.releaseBin)
	}
	return l.Binary()
}

// packageDir returns the directory of the entrant's Python package, or "" for the installed one.
func (l *lap) packageDir() string {
	source := l.source
	if l.entrant.release {
		source = l.releaseSource
	}
	if source == "" {
		return ""
	}
	source, err := filepath.Abs(source)
	l.Must(err)
	return source
}

// shell runs a script, and returns its output and the seconds that it took.
func (l *lap) shell(text string, args ...string) (output string, seconds float64) {
	var stdout, stderr bytes.Buffer
	var err error
	cmd := l.command(text, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	syscall.Sync() // earlier writes, such as those of building a tool, must not slow the script
	l.launched = time.Now()
	seconds = timed(func() { err = cmd.Run() })
	if err != nil {
		l.Fatalf("%s: %w\n%s", l.entrant.name, err, bytes.TrimSpace(stderr.Bytes()))
	}
	cpu, written := costsOf(cmd.ProcessState)
	l.cpu += cpu
	l.written += written
	return strings.TrimSpace(stdout.String()), seconds
}

// costsOf returns the CPU seconds of a process that has exited, and the bytes that it wrote to disk.
func costsOf(p *os.ProcessState) (cpu float64, written int64) {
	const blockBytes = 512 // Linux reports the write_bytes of /proc/PID/io in this unit
	return (p.UserTime() + p.SystemTime()).Seconds(), int64(p.SysUsage().(*syscall.Rusage).Oublock) * blockBytes
}
