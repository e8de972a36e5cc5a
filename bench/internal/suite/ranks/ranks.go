// Package ranks measures the private network of a job on several nodes, and how soon its ranks start. The ranks
// are copies of this program.
//
// A trial runs one job at a time.
package ranks

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const usage = `Measure the private network of a job on several nodes, and its start.

Usage:
  go run ./bench ranks [flags]

On each link, one rank sends to another over one TCP connection, first with
--host-network and then on the private network. The cases with a shaped link need root.

Figures:
  throughput     after a warm-up of a third of --duration
  idle, loaded   median round trip of a second connection, before and during the transfer
  start          from meshnode submit until all ranks have connected to the first

The exit status is 1 if a job fails or, with --check, a target was missed.
`

// Entrants.
const (
	hostNetwork    = "host network"
	privateNetwork = "private"
)

const (
	startRanks   = 4
	maxStart     = 2 // seconds
	trialTimeout = 5 * time.Minute
)

// link is a case that measures throughput.
type link struct {
	name, about string
	mesh        cluster.Config
	least       float64 // the target in Mbit/s, or 0
}

var links = []link{
	{"loopback", "two nodes on loopback", cluster.Config{}, 2000},
	{"gigabit", "a link that is shaped to 1 Gbit/s", cluster.Config{Net: cluster.InNamespaces, Link: cluster.Gbit}, 900},
	{"distant", "100 Mbit/s with a round trip of 40 ms", distant(0), 0},
	{"lossy", "the same with 1% loss in each direction", distant(0.01), 0},
}

func distant(loss float64) cluster.Config {
	path := cluster.Path{RoundTrip: 40 * time.Millisecond, Loss: loss}
	return cluster.Config{Net: cluster.InNamespaces, Link: 100 * cluster.Mbit, Path: path}
}

// report is the output of --json.
type report struct {
	Trials map[string][][]*suite.Figure `json:"trials"` // by case
	Missed []string                     `json:"missed"`
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	runIfRank()
	newSuite().Main(args)
}

func newSuite() *suite.Suite {
	s := suite.New("ranks", usage, 0, 3, suite.MaxSlowTrials)
	var duration time.Duration
	s.Time(&duration, "duration", 6*time.Second, time.Second, "`time` for which a transfer is measured")
	s.Tall = true
	s.Plan = suite.ByCase
	s.Cases = func() (cases []suite.Case) {
		for _, l := range links {
			c := suite.Case{Name: l.name, About: l.about, Run: func(t *suite.Trial) { l.run(t, duration) }}
			if l.mesh.Net == cluster.InNamespaces {
				c.Unfit = cluster.CheckNamespaces
			}
			cases = append(cases, c)
		}
		return append(cases, suite.Case{Name: "start", About: "four ranks on sandboxed nodes that have run the job before", Run: runStart})
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		r := report{Trials: map[string][][]*suite.Figure{}, Missed: missed}
		for _, t := range trials {
			r.Trials[t.Case] = append(r.Trials[t.Case], t.Figures)
		}
		return r
	}
	return s
}

func (l link) run(t *suite.Trial, duration time.Duration) {
	mesh := startMesh(t, l.mesh, 2)
	add := func(entrant string, flags ...string) *suite.Figure {
		r := runJob(t, mesh, duration, flags...)
		t.AddOf(entrant, "idle", "ms", r.Idle)
		t.AddOf(entrant, "loaded", "ms", r.Loaded)
		return t.AddOf(entrant, "throughput", "Mbit/s", r.Throughput)
	}
	add(hostNetwork, "--host-network")
	add(privateNetwork).Least = l.least
}

func runStart(t *suite.Trial) {
	mesh := startMesh(t, cluster.Config{Sandbox: true, Flags: []string{"--sandbox-read", ownPath(t)}}, startRanks)
	runJob(t, mesh, 0)
	began := time.Now()
	t.AddOf(privateNetwork, "start", "s", runJob(t, mesh, 0).Connected.Sub(began).Seconds()).AtMost(maxStart)
}

func startMesh(t *suite.Trial, cfg cluster.Config, nodes int) *cluster.Cluster {
	t.Timeout(trialTimeout)
	cfg.Nodes = nodes
	return t.Shared(t.Case, cfg)
}

func ownPath(t *suite.Trial) string {
	path, err := os.Executable()
	t.Must(err)
	return path
}

// runJob runs a rank on each node. Without a duration, they only connect.
func runJob(t *suite.Trial, mesh *cluster.Cluster, duration time.Duration, flags ...string) (r result) {
	args := []string{"--dir", mesh.Members[0].Home, "submit", "--wait", "--nodes", strconv.Itoa(len(mesh.Members))}
	args = append(args, flags...)
	args = append(args, "--env", durationVariable+"="+duration.String(), "--", ownPath(t), "ranks")
	cmd := exec.CommandContext(t.Context(), t.Binary(), args...)
	var stderr bytes.Buffer
	cmd.Dir = t.Dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	if err != nil {
		t.Fatalf("%s: %w: %s", cmd, err, &stderr)
	}
	return r
}
