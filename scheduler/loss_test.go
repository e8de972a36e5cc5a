package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/protocol"
)

// provenanceCoordinator returns the coordinator of a job with one map task and two reduce tasks.
func provenanceCoordinator() *Steward {
	m := simManifest(1, 2, false)
	m.Mode = protocol.Provenance
	s, _ := aloneCoordinator(1, m)
	return s
}

// produce adds the receipt of one more run of task k on its current inputs.
func produce(p *Plan, k protocol.Key, by peer.ID, run int, output string, counters ...protocol.Counter) protocol.CID {
	inputs, _ := p.InputsDigest(k)
	r := &protocol.Receipt{
		Job: p.Job, Task: k, Inputs: inputs, Worker: by, Took: time.Duration(run), Counters: counters,
		Result: protocol.NewCID(protocol.CodecRaw, []byte(output)),
	}
	p.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	return r.Result
}

// recordFacts adds the facts that effects record, and returns their number.
func recordFacts(p *Plan, effects []Effect) (n int) {
	for _, e := range effects {
		if r, ok := e.(Record); ok {
			if r.Fact.By = "\x00\x01a"; p.AddFact(protocol.Signed{Body: protocol.Encode(r.Fact)}, &r.Fact) {
				n++
			}
		}
	}
	return n
}

// TestRerunReplacesLostResult loses one result more often than a ledger keeps receipts. The next run
// must count each time, also if it repeats an earlier result, and so must the next run of its reader.
func TestRerunReplacesLostResult(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := provenanceCoordinator()
		p, follower := s.plan, NewPlan(s.plan.Job, s.plan.Manifest)
		for _, f := range p.Ledger.facts.all() {
			follower.AddFact(f.signed, f.open)
		}
		mapper, reader := protocol.Key{}, protocol.Key{Stage: 1}
		workers := rapid.IntRange(1, 2*maxReceiptsPerTask).Draw(t, "workers")
		outputs := rapid.IntRange(1, 100).Draw(t, "possible outputs")
		for run := range rapid.IntRange(1, protocol.MaxLostReceipts+8).Draw(t, "losses") {
			by := peer.ID([]byte{0, 1, byte(rapid.IntRange(1, workers).Draw(t, "worker"))}) // an identity multihash
			want := produce(p, mapper, by, run, fmt.Sprint(rapid.IntRange(1, outputs).Draw(t, "output")))
			if got, _ := p.Result(mapper); got != want || p.needed(mapper) {
				t.Fatalf("after run %d, %s counts, want %s", run, got, want)
			}
			if !p.isDone(reader) {
				produce(p, reader, by, run, fmt.Sprint("read ", run))
			}
			if !p.isDone(reader) {
				t.Fatalf("the reader of run %d does not count", run)
			}
			for _, d := range p.Ledger.LackedBy(follower.Ledger.Announce(true, false)) {
				for _, f := range d.Facts {
					follower.AddFact(f, decoded[protocol.Fact](f.Body))
				}
				for _, r := range d.Receipts {
					follower.AddReceipt(r, decoded[protocol.Receipt](r.Body))
				}
			}
			if !slices.EqualFunc(results(p), results(follower), slices.Equal) {
				t.Fatalf("after run %d, another coordinator derives %v, want %v", run, results(follower), results(p))
			}
			if n := recordFacts(p, p.Checked(mapper, want, false)); n != 1 || !p.needed(mapper) {
				t.Fatalf("loss %d recorded %d facts; the task is needed: %v", run, n, p.needed(mapper))
			}
		}
	})
}

func decoded[T any](body []byte) *T { return opened[T](&sim{opens: map[string]any{}}, body) }

func TestLostResultCountsUntilItIsReplaced(t *testing.T) {
	s := provenanceCoordinator()
	p, mapper, reader := s.plan, protocol.Key{}, protocol.Key{Stage: 1}
	old := produce(p, mapper, "a", 1, "old", protocol.FailedCommands(1))
	produce(p, reader, "a", 1, "read")
	recordFacts(p, p.Checked(mapper, old, false))
	if n := recordFacts(p, p.Checked(mapper, old, false)); n != 0 {
		t.Errorf("the same loss was recorded %d more times", n)
	}
	if p.Checked(mapper, old, true); p.needed(mapper) || !p.isDone(reader) || p.State().Unwell != 1 {
		t.Errorf("work is repeated although the holder has returned: %+v", p.State())
	}
	replacement := produce(p, mapper, "b", 2, "new")
	p.Checked(mapper, old, true)
	if got, _ := p.Result(mapper); got != replacement || p.isDone(reader) || p.State().Unwell != 0 {
		t.Errorf("%s counts, want %s without its reader and failed commands: %+v", got, replacement, p.State())
	}
}
