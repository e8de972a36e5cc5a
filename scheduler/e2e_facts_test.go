//go:build e2e

package scheduler

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/protocol"
)

// TestTooManyFacts checks that the limits on facts do not make a merge depend on order or
// duplicates.
func TestTooManyFacts(t *testing.T) {
	t.Parallel()
	m := simManifest(70, 0, false)
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	var all []*protocol.Fact
	for i := range 2 * maxFailures {
		run := &protocol.Failure{Task: protocol.Key{Index: i % 64}, Kind: protocol.FailExit, Code: i}
		all = append(all, &protocol.Fact{Job: job, Kind: protocol.FailedRun, Run: run})
	}
	for i := range 3 * maxFailuresPerTask {
		run := &protocol.Failure{Task: protocol.Key{Index: 64}, Kind: protocol.FailExit, Code: i}
		all = append(all, &protocol.Fact{Job: job, Kind: protocol.FailedRun, Run: run})
	}
	for i := range 2 * maxFactsOfKind {
		all = append(all, &protocol.Fact{Job: job, Kind: protocol.Failed, At: time.Unix(int64(i%5), 0), By: peer.ID(rune(i))})
	}
	first, signed := newLedger(job, tasksOf(m)), map[*protocol.Fact]protocol.Signed{}
	for _, f := range all {
		signed[f] = protocol.Signed{Body: protocol.Encode(f)}
		first.AddFact(signed[f], f)
	}
	rapid.Check(t, func(t *rapid.T) {
		order := rapid.Permutation(all).Draw(t, "order")
		order = append(order, rapid.SliceOfN(rapid.SampledFrom(all), 0, 50).Draw(t, "repeats")...)
		l := newLedger(job, tasksOf(m))
		for _, f := range order {
			l.AddFact(signed[f], f)
		}
		if !same(l, first) {
			t.Fatal("two orders of the same facts differ")
		}
		if l.facts.failed != maxFailures || len(l.Failures(protocol.Key{Index: 64})) != maxFailuresPerTask || len(l.Stated(protocol.Failed)) != maxFactsOfKind {
			t.Fatalf("kept %d failed runs, %d of one task, %d facts of a kind", l.facts.failed,
				len(l.Failures(protocol.Key{Index: 64})), len(l.Stated(protocol.Failed)))
		}
		if at := l.Fact(protocol.Failed).At; !at.Equal(time.Unix(0, 0)) {
			t.Fatalf("the first fact is of %s", at)
		}
	})
}
