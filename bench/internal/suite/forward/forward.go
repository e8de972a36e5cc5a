// Package forward compares a job's forwarded port with OpenSSH's ssh -L. Both lead to the same server, which
// runs in the job. It also compares the balancer of a service with nginx, in front of the same replicas.
//
// A trial measures one entrant at a time.
package forward

import (
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const usage = `Compare a job's forwarded port with ssh -L, and the balancer with nginx.

Usage:
  go run ./bench forward [flags]

In the case port, a job on a second node serves a port, and the first node forwards it.
A private sshd on loopback forwards the same port, with OpenSSH's default cipher. Each
trial measures a direct connection, ssh and meshnode in turn.

In the case service, three replicas on further nodes answer with 100 bytes. The client
is wrk, with keep-alive. It calls them through nginx as a proxy, and then through the first
node's forward. All nodes run on loopback.

Figures:
  up, down     throughput of one connection, to the job and from it
  round trip   median time for one byte to reach the job and return
  added        meshnode's round trip minus the direct one
  against ssh  meshnode's throughput divided by that of ssh
  requests     answered requests per second; against nginx is their ratio

The exit status is 1 if a transfer is incomplete or, with --check, a target was missed.
`

// Entrants.
const (
	direct   = "direct"
	openSSH  = "ssh -L"
	meshnode = "meshnode"
)

const (
	// maxAdded is the target for what a forward adds to a round trip, in milliseconds.
	maxAdded     = 1
	trialTimeout = 5 * time.Minute
)

// options holds the flags beyond the common ones.
type options struct {
	mebibytes, trips int
	clients, seconds int
}

// report is the output of --json.
type report struct {
	Trials [][]*suite.Figure `json:"trials"`
	Missed []string          `json:"missed"`
}

// Main runs the suite with the given flags and exits.
func Main(args []string) {
	serveIfJob()
	newSuite().Main(args)
}

func newSuite() *suite.Suite {
	s := suite.New("forward", usage, 1, 5, suite.MaxSlowTrials)
	var o options
	s.Count(&o.mebibytes, "mib", 512, 1, 1<<20, "`MiB` to transfer in each direction")
	s.Count(&o.trips, "trips", 2000, 1, 1_000_000, "`number` of round trips")
	s.Count(&o.clients, "clients", 64, 1, 4000, "`number` of connections to the service")
	s.Count(&o.seconds, "seconds", 5, 1, 60, "`seconds` of requests for each entrant")
	s.Tall = true
	s.Cases = func() []suite.Case {
		run := func(t *suite.Trial) { runTrial(t, o) }
		runService := func(t *suite.Trial) { runServiceTrial(t, o) }
		return []suite.Case{
			{Name: "port", About: "throughput and round trip of one connection", Unfit: lacksOpenSSH, Run: run},
			{Name: "service", About: "requests per second through the balancer", Unfit: lacksNginx, Run: runService},
		}
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		r := report{Missed: missed}
		for _, t := range trials {
			r.Trials = append(r.Trials, t.Figures)
		}
		return r
	}
	return s
}

func lacksOpenSSH() error {
	for _, program := range []string{sshd, "ssh", "ssh-keygen"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("needs %s", program)
		}
	}
	if _, err := os.Stat(sshdRoot); err != nil && os.Getuid() == 0 {
		return fmt.Errorf("needs the directory %s when it runs as root", sshdRoot)
	}
	return nil
}

func runTrial(t *suite.Trial, o options) {
	t.Timeout(trialTimeout)
	mesh := t.Shared("mesh", cluster.Config{Nodes: 2})
	addresses := map[string]string{}
	addresses[direct], addresses[meshnode] = startJob(t, mesh)
	addresses[openSSH] = startOpenSSH(t, addresses[direct])
	for _, entrant := range []string{direct, openSSH, meshnode} {
		address := addresses[entrant]
		t.AddOf(entrant, "round trip", "ms", roundTrip(t, address, o.trips))
		t.AddOf(entrant, "up", "MiB/s", throughput(t, address, upload, o.mebibytes))
		t.AddOf(entrant, "down", "MiB/s", throughput(t, address, download, o.mebibytes))
	}
	t.AddOf(meshnode, "added", "ms", t.Value(meshnode, "round trip")-t.Value(direct, "round trip")).AtMost(maxAdded)
	for _, way := range []string{"up", "down"} {
		t.AddOf(meshnode, way+" against ssh", "", t.Value(meshnode, way)/t.Value(openSSH, way)).Least = 1
	}
}
