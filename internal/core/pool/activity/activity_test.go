package activity

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	jobusage "github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/protocol"
)

var job = protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))

func TestResponsesOutOfBoundsAreRefused(t *testing.T) {
	valid := response{Pools: []pool{{ID: "a", Name: "train.py", Done: 3}}, Usage: &usage{CPUs: 2, Permille: 1000, Memory: 8, MemoryUsed: 8}}
	if _, err := activityCall.DecodeAnswer(protocol.Encode(valid)); err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]response{
		"too many pools":      {Pools: make([]pool, maxPools+1)},
		"a long name":         {Pools: []pool{{Name: strings.Repeat("x", protocol.MaxName+1)}}},
		"a negative count":    {Pools: []pool{{Pending: -1}}},
		"a long error":        {FailedPools: []pool{{Error: strings.Repeat("x", protocol.MaxName+1)}}},
		"code as a task":      {Ports: []port{{Job: job, Task: "0/0; reboot", Port: 80}}},
		"points without time": {History: &history{Step: time.Second, Points: make([]point, 2)}},
		"more than full load": {Usage: &usage{CPUs: 1, Permille: 1001}},
		"negative slots":      {BusySlots: -1},
		"too much memory":     {Usage: &usage{CPUs: 1, Memory: 1, MemoryUsed: 2}},
	} {
		if _, err := activityCall.DecodeAnswer(protocol.Encode(r)); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestOnlyItsOwnNodeLearnsAPoolsError(t *testing.T) {
	const text = "KeyError: 'hunter2'"
	pools := func() []api.Pool { return []api.Pool{{Node: "own", Failed: 2, Error: text}} }
	s := &Service{cfg: Config{Pools: pools, FailedPools: pools}, Ports: func(context.Context, peer.ID) []api.Port { return nil }}
	s.cfg.BusySlots = func(context.Context) int { return 0 }
	for member, want := range map[peer.ID]string{"own": text, "other": ""} {
		r, err := s.serve(t.Context(), member, &request{})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range []pool{r.Pools[0], r.FailedPools[0]} {
			if p.Error != want || p.Failed != 2 {
				t.Errorf("the %s node gets %+v", string(member), p)
			}
		}
	}
}

func TestHistorySurvivesDifferentClocks(t *testing.T) {
	theirs, ours := time.Unix(1e9, 0), time.Unix(2e9, 0)
	points := []api.UsagePoint{{CPU: 1.5, Memory: 100, GPU: 0.25, GPUMemory: 8}, {}}
	series := api.UsageSeries{Start: theirs.Add(-4 * time.Second), End: theirs.Add(-time.Second), Step: 2 * time.Second, Points: points}
	r, err := activityCall.DecodeAnswer(protocol.Encode(response{History: encodeHistory(jobusage.History{UsageSeries: series}, theirs)}))
	if err != nil {
		t.Fatal(err)
	}
	if got := r.History.decode(ours); ours.Sub(got.Start) != 4*time.Second || ours.Sub(got.End) != time.Second || !slices.Equal(got.Points, points) {
		t.Errorf("got %+v", got)
	}
}

func TestPermilleSince(t *testing.T) {
	for _, c := range []struct {
		now  sample
		want int
	}{{sample{busy: 11, idle: 13}, 250}, {sample{busy: 10, idle: 10}, 0}, {sample{busy: 11, idle: 9}, 1000}, {sample{busy: 9, idle: 11}, 0}} {
		if got := c.now.permilleSince(sample{busy: 10, idle: 10}); got != c.want {
			t.Errorf("%+v: got %d, want %d", c.now, got, c.want)
		}
	}
}

func TestMeterMeasuresThisMachine(t *testing.T) {
	var m meter
	if u := m.measure(t.Context()); u == nil || !u.valid() || u.MemoryUsed == 0 {
		t.Errorf("got %+v", u)
	}
}
