package scale

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

// A warm-up has at most 1/warmFraction of the default size. That does not shrink with --scale, because the
// warm-up must reach every node that the timed job does.
const warmFraction = 4

// trial is one input of a workload, on which all systems and numbers of nodes take turns.
type trial struct {
	*suite.Trial
	*options
	workload workload // with its size multiplied by --scale
	check    inputs.Check
	bytes    int64 // of the stored input
}

// measure runs one trial of a workload.
func (o *options) measure(base *suite.Trial, w workload) {
	base.Timeout(o.timeout)
	warmSize := w.size / warmFraction
	w.size = max(1, int(float64(w.size)*o.scale))
	t := &trial{Trial: base, options: o, workload: w}

	t.check = t.writeInput("in", w.size)
	if w.warm {
		t.writeInput("warm", min(w.size, warmSize))
	}
	if w.stored {
		var err error
		_, t.bytes, err = inputs.ListFiles(filepath.Join(t.Dir, "in"))
		t.Must(err)
	}

	for _, nodes := range o.nodes {
		record(base, t.runMesh(nodes))
		if w.rival != nil && !o.alone {
			record(base, t.runRival(nodes))
		}
	}
}

func (t *trial) writeInput(name string, size int) inputs.Check {
	dir := filepath.Join(t.Dir, name)
	t.Must(os.Mkdir(dir, 0o700))
	return t.workload.write(t, dir, size, rand.Uint64N(1<<48)) // the queries add row numbers to the seed
}

// environ returns the variables of all programs in a lap that has the given directory:
//
//   - IN and WARM, the directories of the inputs, and OUT, the path of the answer;
//   - NODES, MESHNODE, PYTHON, and BIN, the directory of the workload's tools;
//   - PATH, which starts with the directory of PYTHON, so that meshnode finds that one too.
func (t *trial) environ(dir string, nodes int) []string {
	absolute := func(path string) string {
		path, err := filepath.Abs(path)
		t.Must(err)
		return path
	}
	env := []string{
		"IN=" + filepath.Join(t.Dir, "in"), "WARM=" + filepath.Join(t.Dir, "warm"), "OUT=" + filepath.Join(dir, "out"),
		"NODES=" + strconv.Itoa(nodes), "MESHNODE=" + t.Binary(), "PYTHON=" + t.python,
		"HOME=" + dir, "LC_ALL=C", "VIRTUAL_ENV=",
	}
	for name, source := range t.workload.tools {
		env = append(env, "BIN="+filepath.Dir(t.Build(name, source)))
	}
	if python, err := exec.LookPath(t.python); err == nil {
		env = append(env, "PATH="+absolute(filepath.Dir(python))+string(filepath.ListSeparator)+os.Getenv("PATH"))
	}
	if t.source != "" {
		env = append(env, "PYTHONPATH="+absolute(t.source))
	}
	return env
}
