package activity

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestResponsesOutOfBoundsAreRefused(t *testing.T) {
	valid := response{Pools: []pool{{ID: "a", Name: "train.py", Done: 3}}, Usage: &usage{CPUs: 2, Permille: 1000, Memory: 8, MemoryUsed: 8}}
	if _, err := activityCall.DecodeAnswer(protocol.Encode(valid)); err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]response{
		"too many pools":      {Pools: make([]pool, maxPools+1)},
		"a long name":         {Pools: []pool{{Name: strings.Repeat("x", protocol.MaxName+1)}}},
		"a negative count":    {Pools: []pool{{Pending: -1}}},
		"more than full load": {Usage: &usage{CPUs: 1, Permille: 1001}},
		"too much memory":     {Usage: &usage{CPUs: 1, Memory: 1, MemoryUsed: 2}},
	} {
		if _, err := activityCall.DecodeAnswer(protocol.Encode(r)); err == nil {
			t.Errorf("%s was accepted", name)
		}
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
