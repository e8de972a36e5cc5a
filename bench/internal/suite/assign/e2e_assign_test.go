//go:build e2e

package assign

import (
	"context"
	"errors"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/protocol"
)

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, wantText string }{
		{"--cases frob", `unknown case "frob"`},
		{"--cases even --bin meshnode", "cannot run with --bin"},
		{"--scale 0", "--scale must be"},
		{"--thin 0", "--thin"},
		{"--repeats 0", "--repeats must be"},
		{"now", "unexpected argument"},
		{"--frob", "not defined"},
	} {
		suitetest.Usage(t, newSuite(), c.args, 2, c.wantText)
	}
	suitetest.Usage(t, newSuite(), "--help", 0, "stutter")
}

// TestBound checks the lower bound of the makespan.
func TestBound(t *testing.T) {
	for _, c := range []struct {
		e    experiment
		want time.Duration
	}{
		{experiment{mesh: shape{nodes: 8}, jobs: []batch{{lengths: even(400, 50*time.Millisecond)}}}, 2500 * time.Millisecond},
		{experiment{mesh: shape{nodes: 8}, jobs: []batch{{lengths: []time.Duration{time.Second, 9 * time.Second}}}}, 9 * time.Second},
		{experiment{mesh: shape{nodes: 2, stutter: true}, jobs: []batch{{lengths: even(4, time.Second)}}}, 3 * time.Second},
		{experiment{mesh: shape{nodes: 4, large: 2}, jobs: []batch{{lengths: even(8, time.Second)}}}, time.Second},
		{experiment{mesh: shape{nodes: 4, large: 2}, jobs: []batch{{lengths: even(4, time.Second), require: protocol.Require{Cores: largeSlots}}}},
			2 * time.Second},
		{experiment{mesh: shape{nodes: 2}, jobs: []batch{{lengths: even(4, time.Second)}, {lengths: even(4, time.Second)}}}, 4 * time.Second},
	} {
		if got := c.e.bound(); (got - c.want).Abs() > time.Microsecond {
			t.Errorf("bound %s, want %s", got, c.want)
		}
	}
}

// TestSkewed checks that the task lengths are reproducible and have the documented distribution.
func TestSkewed(t *testing.T) {
	const tasks = 500
	first, again := skewed(tasks), skewed(tasks)
	var logs float64
	for i, l := range first {
		if l != again[i] || l <= 0 || l > skewCap/skewDivisor {
			t.Fatalf("task %d has length %s, then %s", i, l, again[i])
		}
		logs += math.Log(l.Seconds() * skewDivisor)
	}
	if mean := logs / tasks; math.Abs(mean-1) > 0.2 {
		t.Errorf("the logarithms have mean %.2f, want about 1", mean)
	}
}

// TestStuttering checks that a stuttering node makes progress only between stalls.
func TestStuttering(t *testing.T) {
	var spent time.Duration
	outside := func(_ context.Context, length time.Duration) error {
		if phase := time.Duration(time.Now().UnixNano()) % stallEvery; phase < stallFor {
			return errors.New("in a stall")
		}
		spent += length
		return nil
	}
	if err := stuttering(outside)(t.Context(), time.Second); err != nil || spent != time.Second {
		t.Errorf("%s were spent: %v", spent, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := stuttering(cluster.Sleep)(ended, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled task returned %v", err)
	}
}

// TestMissed checks that every target can be both met and missed.
func TestMissed(t *testing.T) {
	for wantText, r := range map[string]result{
		"":              {Makespan: 1.1, Bound: 1, Tasks: 2, Messages: map[string]int64{"offer": 7, "bid": 1}},
		"ratio: 1.2":    {Makespan: 1.2, Bound: 1, Tasks: 2},
		"messages: 4.5": {Makespan: 1, Bound: 1, Tasks: 2, Messages: map[string]int64{"offer": 8, "bid": 1}},
	} {
		trial := &suite.Trial{Case: "x"}
		r.record(trial, experiment{ratio: 1.1, messages: 4})
		got := strings.Join(suite.Missed(suite.Trials{trial}), "\n")
		if (wantText == "") != (got == "") || !strings.Contains(got, wantText) {
			t.Errorf("%q is missing in %q", wantText, got)
		}
	}
}

// TestSince checks that only the messages sent during a trial count.
func TestSince(t *testing.T) {
	got := since(map[string]int64{"offer": 3, "ping": 5}, map[string]int64{"offer": 10, "ping": 5, "bid": 1})
	if want := map[string]int64{"offer": 7, "bid": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
