package assign

import (
	"bytes"
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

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
		var stdout, stderr bytes.Buffer
		if status := suite.Run(t.Context(), strings.Fields(c.args), &stdout, &stderr); status != 2 || !strings.Contains(stderr.String(), c.wantText) {
			t.Errorf("%s: status %d, stderr %q", c.args, status, stderr.String())
		}
	}
	var stdout, stderr bytes.Buffer
	if status := suite.Run(t.Context(), []string{"--help"}, &stdout, &stderr); status != 0 || !strings.Contains(stderr.String(), "stutter") {
		t.Errorf("--help: status %d, stderr %q", status, stderr.String())
	}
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
		{experiment{mesh: shape{nodes: 4, large: 2}, jobs: []batch{{lengths: even(4, time.Second), require: protocol.Require{Cores: largeSlots}}}}, 2 * time.Second},
		{experiment{mesh: shape{nodes: 2}, jobs: []batch{{lengths: even(4, time.Second)}, {lengths: even(4, time.Second)}}}, 4 * time.Second},
	} {
		if got := c.e.bound(); (got - c.want).Abs() > time.Microsecond {
			t.Errorf("bound %s, want %s", got, c.want)
		}
	}
}

// TestSkewed checks that the task lengths are reproducible and have the documented distribution.
func TestSkewed(t *testing.T) {
	first, again := skewed(skewTasks), skewed(skewTasks)
	var logs float64
	for i, l := range first {
		if l != again[i] || l <= 0 || l > skewCap/skewDivisor {
			t.Fatalf("task %d has length %s, then %s", i, l, again[i])
		}
		logs += math.Log(l.Seconds() * skewDivisor)
	}
	if mean := logs / skewTasks; math.Abs(mean-1) > 0.2 {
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
	if err := stuttering(sleep)(ended, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled task returned %v", err)
	}
}

// TestMissed checks that every target can be both met and missed.
func TestMissed(t *testing.T) {
	list := []experiment{{name: "x", target: target{ratio: 1.1, messages: 4}}}
	for wantText, r := range map[string]result{
		"":                        {Case: "x", Right: true, Makespan: 1.1, Bound: 1},
		"makespan over its bound": {Case: "x", Right: true, Makespan: 1.2, Bound: 1},
		"messages per task":       {Case: "x", Right: true, Makespan: 1, Bound: 1, Tasks: 2, Messages: map[string]int64{"offer": 9}},
		"is wrong":                {Case: "x", Makespan: 1, Bound: 1, Problem: "the result is wrong"},
	} {
		got := strings.Join(missed(list, []result{r}), "\n")
		if (wantText == "") != (got == "") || !strings.Contains(got, wantText) {
			t.Errorf("%q is missing in %q", wantText, got)
		}
	}
}

// TestSince checks that only the messages sent during a trial count.
func TestSince(t *testing.T) {
	r := result{Tasks: 4, Messages: since(map[string]int64{"offer": 3, "ping": 5}, map[string]int64{"offer": 10, "ping": 5, "bid": 1})}
	if len(r.Messages) != 2 || r.perTask() != 2 {
		t.Errorf("%v, %.2f per task", r.Messages, r.perTask())
	}
}
