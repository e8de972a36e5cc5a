package call_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/call"
)

func TestDifferentValuesAreAConflictUntilOneIsChosen(t *testing.T) {
	playLottery(t, 2, func(l *lottery) {
		l.submit(0, 1, 10*time.Second)
		jobOn := func(i int) *call.Job[string] { return l.draw.Job(l.net.Node(i), l.jobs[0]) }
		l.net.Partition([]int{0}, []int{1})
		values := []string{must(jobOn(0).Wait(l.ctx))(l.t), must(jobOn(1).Wait(l.ctx))(l.t)}
		l.net.Heal()
		time.Sleep(2 * time.Minute)

		names := []string{l.net.Node(0).Status().Name, l.net.Node(1).Status().Name}
		for i := range values {
			value, err := jobOn(i).Wait(l.ctx)
			conflict, _ := errors.AsType[*call.ConflictError](err)
			if conflict == nil || !slices.Equal(slices.Sorted(slices.Values(conflict.Nodes)), names) {
				l.t.Fatalf("node %d returns %q, %v", i, value, err)
			}
		}
		if _, err := jobOn(0).Retry(l.ctx); !errors.Is(err, api.ErrInput) {
			l.t.Errorf("a retry has the error %v", err)
		}
		if err := jobOn(0).Choose(l.ctx, "another"); !errors.Is(err, api.ErrInput) {
			l.t.Errorf("the choice of another node has the error %v", err)
		}

		if err := jobOn(0).Choose(l.ctx, names[1]); err != nil {
			l.t.Fatal(err)
		}
		for i := range values {
			if value := must(jobOn(i).Wait(l.ctx))(l.t); value != values[1] {
				l.t.Errorf("after the choice, node %d returns %q, want %q", i, value, values[1])
			}
		}
	})
}
