// Package wan measures transfers over a long link in virtual time, where only the protocols take time.
//
// Each trial runs one transfer between two new nodes.
package wan

import (
	"context"
	"errors"
	"time"

	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/testnet"
)

const usage = `Measure transfers between two nodes over a long link, in virtual time.

Usage:
  go run ./bench wan [flags]

The nodes run this tree's code on a simulated network. Their CPUs and disks take no time,
and the link has no TCP, so the figures show what round trips and flow control cost.
The targets apply to the default size and link.

The exit status is 1 if a transfer fails or, with --check, a target was missed.
`

// settleTime lets the nodes finish their start and measure their round trip.
const settleTime = 10 * time.Second

// setting holds the suite's own flags.
type setting struct {
	megabytes, mbit int
	roundTrip       time.Duration
}

var standard = setting{megabytes: 1000, mbit: 1000, roundTrip: 40 * time.Millisecond}

// transfer is a case. Its function checks what has arrived, and returns the time of the transfer alone.
type transfer struct {
	name, about string
	least       float64 // the target in Mbit/s
	run         func(pair, context.Context) (time.Duration, error)
}

var transfers = []transfer{
	{"put", "store a file with two copies", 750, pair.putWhole},
	{"get", "read a file that only the other node has", 750, pair.get},
	{"spread", "store a file with two copies, by segment", 500, pair.putSpread},
	{"environment", "fetch a set of small and large files on demand", 500, pair.fetchSet},
}

// report is the output of --json.
type report struct {
	Throughput map[string][]float64 `json:"mbit_per_second"` // by case
	Missed     []string             `json:"missed"`
}

// Main runs the suite with the given flags and exits.
func Main(args []string) { newSuite().Main(args) }

func newSuite() *suite.Suite {
	s := suite.New("wan", usage, 0, 3, suite.MaxSlowTrials)
	var set setting
	s.Count(&set.megabytes, "size", standard.megabytes, 1, 4000, "`MB` of each transfer")
	s.Count(&set.mbit, "rate", standard.mbit, 1, 100_000, "`Mbit/s` of the link")
	s.Time(&set.roundTrip, "round-trip", standard.roundTrip, time.Millisecond, "round-trip `time` of the link")
	s.Validate = func() error {
		if s.Bin != "" {
			return errors.New("--bin is not supported, because a binary cannot run in virtual time")
		}
		return nil
	}
	s.Cases = func() (cases []suite.Case) {
		for _, c := range transfers {
			cases = append(cases, suite.Case{Name: c.name, About: c.about, Run: func(t *suite.Trial) { c.measure(t, set) }})
		}
		return cases
	}
	s.Document = func(trials suite.Trials, missed []string) any {
		r := report{Throughput: map[string][]float64{}, Missed: missed}
		for _, name := range trials.Cases() {
			r.Throughput[name] = trials.Of(name).Values("", "throughput")
		}
		return r
	}
	return s
}

func (c transfer) measure(t *suite.Trial, set setting) {
	var took time.Duration
	t.Must(testnet.InVirtualTime(func() error {
		ctx := context.Background() // the trial's context belongs to real time
		link := testnet.Link{Latency: set.roundTrip / 2, Bandwidth: int64(set.mbit) * 1e6 / 8}
		net, err := testnet.Start(ctx, testnet.Config{Nodes: 2, Dir: t.Dir, Simulated: true, Link: link})
		if err != nil {
			return err
		}
		time.Sleep(settleTime)
		took, err = c.run(pair{near: net.Node(0), far: net.Node(1), dir: t.Dir, size: int64(set.megabytes) * 1e6}, ctx)
		return errors.Join(err, net.Close())
	}))

	figure := t.Add("throughput", "Mbit/s", float64(set.megabytes)*8/took.Seconds())
	if set == standard {
		figure.Least = c.least
	}
}
