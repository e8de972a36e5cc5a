// Package image measures how soon a command starts in a container image.
//
// A trial runs one job at a time.
package image

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/stats"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const usage = `Measure how soon a command starts in a container image.

Usage:
  go run ./bench image --image REFERENCE [flags]

REFERENCE names an image with the program true in a registry, such as one on loopback.
The nodes have a sandbox. The cases of a first start need skopeo and umoci.

Figures:
  first start    meshnode submit --wait on new nodes, beside skopeo copy and umoci unpack
  ratio          of those two
  task           time for each task of an array on one slot, without the image and with it
  submit, each   the same for a whole job of one command, which also asks the registry for
                 the digest, and verifies the copies of the layers
  added          the difference of the medians

The exit status is 1 if a job fails or, with --check, a target was missed.
`

const (
	maxRatio     = 1.5
	maxAdded     = 10 // milliseconds
	arrayTasks   = 50
	trialTimeout = 10 * time.Minute
)

// report is the output of --json.
type report struct {
	Trials map[string][][]*suite.Figure `json:"trials"` // by case
	Missed []string                     `json:"missed"`
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	s := suite.New("image", usage, 0, 3, suite.MaxSlowTrials)
	reference := s.String("image", "", "the `reference` of the image")
	s.Tall = true
	s.Plan = suite.ByCase
	s.Cases = func() []suite.Case {
		of := func(name, about string, run func(trial), tools ...string) suite.Case {
			return suite.Case{
				Name: name, About: about, Unfit: func() error { return lacks(*reference, tools) },
				Run: func(t *suite.Trial) { run(trial{t, *reference}) },
			}
		}
		return []suite.Case{
			of("first", "the first start on a single node", func(t trial) { t.first(1) }, "skopeo", "umoci"),
			of("remote", "the first start on another node than the submitter's", func(t trial) { t.first(2) }, "skopeo", "umoci"),
			of("cached", "later starts on a single node", func(t trial) { t.cached(1) }),
			of("cached-3", "later starts on one of three nodes", func(t trial) { t.cached(3) }),
		}
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		r := report{Trials: map[string][][]*suite.Figure{}, Missed: missed}
		for _, t := range trials {
			r.Trials[t.Case] = append(r.Trials[t.Case], t.Figures)
		}
		return r
	}
	s.Main(args)
}

func lacks(reference string, tools []string) error {
	if reference == "" {
		return errors.New("it needs --image")
	}
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	return nil
}

// trial is a trial with one image.
type trial struct {
	*suite.Trial
	reference string
}

func (t trial) first(nodes int) {
	layout := filepath.Join(t.Dir, "oci") + ":image"
	meshnode := t.start(nodes)
	t.run("sync") // so that neither entrant waits for earlier writes
	rival := t.run("skopeo", "copy", "--src-tls-verify=false", "docker://"+t.reference, "oci:"+layout)
	rival += t.run("umoci", "unpack", "--rootless", "--image", layout, filepath.Join(t.Dir, "bundle"))
	t.run("sync")
	ours := meshnode("submit", "--wait", "--image", t.reference, "--", "true")
	t.AddOf("skopeo and umoci", "first start", "s", rival.Seconds())
	t.AddOf("meshnode", "first start", "s", ours.Seconds())
	t.AddOf("meshnode", "ratio", "", ours.Seconds()/rival.Seconds()).AtMost(maxRatio)
}

// cachedJob is a job that runs with and without a cached image.
type cachedJob struct {
	name, command string
	before, after []string // the arguments around --image
	tasks, runs   int
	limit         float64 // of the added milliseconds, or 0
}

var cachedJobs = []cachedJob{
	{"task", "submit", []string{"--wait", "--array", "1-" + strconv.Itoa(arrayTasks)}, []string{"--", "true"}, arrayTasks, 3, maxAdded},
	{"submit", "submit", []string{"--wait"}, []string{"--", "true"}, 1, 21, 0},
	{"each", "each", nil, []string{"true", ":::", "1"}, 1, 21, 0},
}

func (t trial) cached(nodes int) {
	meshnode := t.start(nodes)
	meshnode("submit", "--wait", "--image", t.reference, "--", "true")
	t.run("sync")
	for _, job := range cachedJobs {
		measure := func(flags ...string) float64 {
			took := meshnode(job.command, slices.Concat(job.before, flags, job.after)...)
			return took.Seconds() * 1000 / float64(job.tasks)
		}
		var without, with []float64
		for range job.runs {
			without = append(without, measure())
			with = append(with, measure("--image", t.reference))
		}
		slices.Sort(without)
		slices.Sort(with)
		t.AddOf(job.name, "without", "ms", stats.Median(without))
		t.AddOf(job.name, "with", "ms", stats.Median(with))
		t.AddOf(job.name, "added", "ms", stats.Median(with)-stats.Median(without)).Limit(job.limit)
	}
}

// start starts a mesh. The function that it returns times a command of the first node, which runs on the last.
func (t trial) start(nodes int) func(command string, args ...string) time.Duration {
	t.Timeout(trialTimeout)
	mesh, _ := t.Start(cluster.Config{Nodes: nodes, Sandbox: true})
	return func(command string, args ...string) time.Duration {
		common := []string{"--dir", mesh.Members[0].Home, command, "--require", "node=" + mesh.Members[nodes-1].ID.String()}
		return t.run(t.Binary(), append(common, args...)...)
	}
}

// run returns the time that a program takes.
func (t trial) run(program string, args ...string) time.Duration {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = t.Dir
	cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+filepath.Join(t.Dir, "cache"))
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %w: %s", cmd, err, out)
	}
	return time.Since(began)
}
