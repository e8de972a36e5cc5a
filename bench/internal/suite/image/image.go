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
  submit, each   median time of the whole command, without the image and with it
  added          the difference

The exit status is 1 if a job fails or, with --check, a target was missed.
`

const (
	maxRatio     = 1.5
	maxAdded     = 10 // milliseconds
	cachedRuns   = 41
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

func (t trial) cached(nodes int) {
	meshnode, image := t.start(nodes), []string{"--image", t.reference}
	for _, c := range []struct {
		name          string
		before, after []string
	}{
		{"submit", []string{"--wait"}, []string{"--", "true"}},
		{"each", nil, []string{"true", ":::", "1"}},
	} {
		var without, with []float64
		for range cachedRuns { // the median ignores the first start
			without = append(without, meshnode(c.name, slices.Concat(c.before, c.after)...).Seconds()*1000)
			with = append(with, meshnode(c.name, slices.Concat(c.before, image, c.after)...).Seconds()*1000)
		}
		slices.Sort(without)
		slices.Sort(with)
		t.AddOf(c.name, "without", "ms", stats.Median(without))
		t.AddOf(c.name, "with", "ms", stats.Median(with))
		t.AddOf(c.name, "added", "ms", stats.Median(with)-stats.Median(without)).AtMost(maxAdded)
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
