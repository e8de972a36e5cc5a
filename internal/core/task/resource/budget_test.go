package resource

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/meshnode/meshnode/protocol"
)

func TestVictim(t *testing.T) {
	run := func(reserved, ceiling int64) *budgetRun {
		return &budgetRun{Reserved: reserved, Ceiling: ceiling, limit: 100}
	}
	a, b, reserved, once := run(0, 100), run(0, 100), run(80, 100), run(0, 0)
	for name, c := range map[string]struct {
		used  map[*budgetRun]int64
		floor int64
		want  *budgetRun
	}{
		"the largest":                 {map[*budgetRun]int64{a: 50, b: 60}, 0, b},
		"not within its reservation":  {map[*budgetRun]int64{a: 30, reserved: 80}, 0, a},
		"one that can be retried":     {map[*budgetRun]int64{a: 40, once: 70}, 0, a},
		"not a tiny one instead":      {map[*budgetRun]int64{a: 2, once: 99}, 0, once},
		"none while a child will act": {map[*budgetRun]int64{a: 101, b: 10}, 0, nil},
		"none below the floor":        {map[*budgetRun]int64{a: 50}, 50, nil},
	} {
		if got := victim(c.used, c.floor); got != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestEvictionsEnd(t *testing.T) {
	const limit = 1 << 30
	s := Share{Ceiling: limit}
	for runs := 1; ; runs++ {
		e := s.eviction(max(1<<20, s.Reserved+1), limit)
		if e.Next == 0 {
			if s.Reserved != limit {
				t.Errorf("with %d bytes reserved: %+v", s.Reserved, e)
			}
			return
		}
		if s.Reserved = e.Next; runs > 11 {
			t.Fatalf("%d runs reserve only %d bytes", runs, s.Reserved)
		}
	}
}

func TestDiskExcess(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		size, limit, free int64
		over              bool
	}{
		{11, 10, gib, true}, {10, 10, 0, false}, {3 * gib, 0, 2 * gib, true}, {3 * gib, 0, 4 * gib, false}, {gib, 0, 0, false}, {3 * gib, 0, -1, false},
	} {
		if why := diskExcess(c.size, c.limit, c.free); strings.Contains(why, "--task-disk") != c.over {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

func TestPreemptibleRunsGiveWay(t *testing.T) {
	run := func(reserved int64, preemptible Preemptible) *budgetRun {
		return &budgetRun{Reserved: reserved, Ceiling: 100, Preemptible: preemptible, limit: 100}
	}
	ordinary, a, b, reserved := run(0, nil), run(0, idleRun{}), run(0, idleRun{}), run(50, idleRun{})
	for name, c := range map[string]struct {
		used     map[*budgetRun]int64
		missing  int64
		want     *budgetRun
		givesWay bool
	}{
		"the largest":              {map[*budgetRun]int64{ordinary: 70, a: 20, b: 25}, 15, b, true},
		"one after another":        {map[*budgetRun]int64{ordinary: 95, a: 20, b: 25}, 40, b, true},
		"within its reservation":   {map[*budgetRun]int64{ordinary: 70, reserved: 40}, 10, reserved, true},
		"not if that is no help":   {map[*budgetRun]int64{ordinary: 90, a: 5}, 20, ordinary, false},
		"not if it is the largest": {map[*budgetRun]int64{ordinary: 30, a: 80}, 10, a, false},
	} {
		got, shortage := evict(c.used, 0, c.missing)
		if got != c.want || (shortage.Preemptible != nil) != c.givesWay || shortage.Next == 0 {
			t.Errorf("%s: got %+v with %+v", name, got, shortage)
		}
	}
}

type idleRun struct{}

func (idleRun) GiveWay() {}

func TestSuspendedRunsAreNotSampled(t *testing.T) {
	b := NewBudget(100)
	isSampling := func() bool {
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.timer != nil
	}
	synctest.Test(t, func(t *testing.T) {
		claim := Share{Budget: b}.Limit(protocol.Limits{Memory: 100}, false).Join(os.Getpid())
		defer claim.Leave()
		if claim.Suspend(); isSampling() {
			t.Error("an idle node samples a suspended run")
		}

		leave := b.JoinInProcess(0)
		if !isSampling() {
			t.Error("the memory of a function is not sampled")
		}
		if leave(); isSampling() {
			t.Error("the sampling outlasts the function")
		}

		if !claim.Resume() || !isSampling() {
			t.Error("a resumed run is not sampled")
		}
	})
}
