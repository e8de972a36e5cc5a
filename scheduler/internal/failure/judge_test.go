package failure

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

var kinds = map[string]protocol.Failure{
	"again":  {Kind: protocol.FailHost, Code: protocol.TryAgain},
	"exit":   {Kind: protocol.FailExit, Code: 1},
	"trap":   {Kind: protocol.FailTrap},
	"last":   {Kind: protocol.FailExit, Code: 1, Last: true},
	"host":   {Kind: protocol.FailHost},
	"space":  {Kind: protocol.FailHost, Code: protocol.NoRoom},
	"input":  {Kind: protocol.FailInput},
	"alone":  {Kind: protocol.FailHost, Code: protocol.TryAgain, Crash: protocol.CrashAlone},
	"shared": {Kind: protocol.FailHost, Code: protocol.TryAgain, Crash: protocol.CrashShared},
	"exited": {Kind: protocol.FailHost, Code: protocol.TryAgain, Crash: protocol.CrashUnexplained},
}

// runsOf parses words of the form NODE:KIND.
func runsOf(text string) (runs []*protocol.Fact) {
	for word := range strings.FieldsSeq(text) {
		node, kind, _ := strings.Cut(word, ":")
		runs = append(runs, &protocol.Fact{By: peer.ID(node), Run: new(kinds[kind])})
	}
	return runs
}

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		runs                   string
		tries                  int
		released, crowded      bool
		blamed                 peer.ID
		wantFatal              bool
		wantSpent              int
		wantDelay, wantPatient time.Duration // the latter is not checked if it is 0
	}{
		"one node's error":          {runs: "a:exit a:exit", wantPatient: 10 * time.Second},
		"two nodes' error":          {runs: "a:exit b:exit", wantFatal: true},
		"errors that differ":        {runs: "a:exit b:trap"},
		"errors that never agree":   {runs: "a:exit b:trap a:exit b:trap", wantFatal: true},
		"tries outlast two nodes":   {runs: "a:again b:exit", tries: 4, wantSpent: 2, wantDelay: 200 * time.Millisecond, wantPatient: patienceBackoff.First},
		"the last attempt insists":  {runs: "a:again", tries: 2, wantSpent: 1, wantDelay: 100 * time.Millisecond, wantPatient: patienceBackoff.Max},
		"the last attempt":          {runs: "a:again b:last", tries: 2, wantFatal: true, wantSpent: 2, wantDelay: 200 * time.Millisecond},
		"all attempts on a worker":  {runs: "a:last", tries: 9, wantFatal: true, wantSpent: 9, wantDelay: 100 * time.Millisecond},
		"earlier workers":           {runs: "a:exit a:exit", tries: 2, wantFatal: true, wantSpent: 2, wantDelay: 200 * time.Millisecond},
		"earlier workers, crowded":  {runs: "a:exit b:exit", tries: 9, crowded: true, wantFatal: true, wantSpent: 2, wantDelay: 200 * time.Millisecond},
		"a refund":                  {runs: "a:again a:last", tries: 2, blamed: "a", wantSpent: 1, wantDelay: 200 * time.Millisecond},
		"only one refund":           {runs: "a:again a:last b:last", tries: 2, blamed: "a", wantFatal: true, wantSpent: 2, wantDelay: 400 * time.Millisecond},
		"other faults use no tries": {runs: "a:host a:space a:input a:shared a:alone", tries: 2},
		"one broken host":           {runs: "a:host a:host a:host a:host"},
		"all hosts":                 {runs: "a:host a:host a:host b:host", wantFatal: true},
		"two crashes":               {runs: "a:shared a:shared a:alone b:alone"},
		"three crashes":             {runs: "a:alone a:alone b:alone", tries: 25, wantFatal: true},
		"never alone":               {runs: strings.Repeat("a:shared ", maxSharedCrashes), wantFatal: true},
		"exits without a report":    {runs: strings.Repeat("a:exited ", 2*maxSharedCrashes), tries: 2},
		"a released job":            {runs: "a:exit b:exit", tries: 9, released: true, wantFatal: true},
		"a released job's wait":     {runs: "a:exit a:exit a:exit", released: true, wantPatient: patienceBackoff.First},
	} {
		m := &protocol.Manifest{Level: protocol.CurrentLevel, Policy: protocol.Policy{Tries: c.tries}, Stages: []protocol.Stage{{}}}
		if c.released {
			m.Level = 0
		}
		blame := NewBlame(m)
		if c.blamed != "" {
			blame.Failed(c.blamed, new(kinds["again"]))
			blame.Succeeded(protocol.Key{}, "other")
		}

		r := Judge(Case{Manifest: m, Runs: runsOf(c.runs), Capable: []peer.ID{"a", "b"}, Blame: blame, Crowded: c.crowded})
		hasRightPatience := c.wantPatient == 0 || r.Patience == c.wantPatient
		if (r.Fatal != nil) != c.wantFatal || r.Spent != c.wantSpent || r.Delay != c.wantDelay || !hasRightPatience {
			t.Errorf("%s: got %+v", name, r)
		}
	}
}

func TestExitsDelayAndIsolate(t *testing.T) {
	for exits, want := range map[int]time.Duration{0: 0, 1: 0, 2: time.Second, 5: 8 * time.Second, 100: 2 * time.Hour} {
		runs := runsOf("a:again " + strings.Repeat("a:exited ", exits))
		if got := CrashDelay(runs); got != want || IsSuspect(runs) != (exits > 1) {
			t.Errorf("after %d exits, the delay is %v, and the task is a suspect: %t", exits, got, IsSuspect(runs))
		}
	}
}

func TestBlame(t *testing.T) {
	failed, other := protocol.Key{}, protocol.Key{Index: 1}
	for name, c := range map[string]struct {
		kind   string
		policy protocol.Policy
		then   func(*Blame)
		want   bool
	}{
		"a success elsewhere":    {kind: "again", then: func(b *Blame) { b.Succeeded(failed, "b") }, want: true},
		"a broken host":          {kind: "host", then: func(b *Blame) { b.Succeeded(failed, "b") }, want: true},
		"another task's success": {kind: "again", then: func(b *Blame) { b.Succeeded(other, "b") }},
		"a failure elsewhere":    {kind: "again", then: func(b *Blame) { b.Ended(failed) }},
		"a success there":        {kind: "again", then: func(b *Blame) { b.Succeeded(failed, "b", "a") }},
		"a later success there":  {kind: "again", then: func(b *Blame) { b.Succeeded(failed, "b"); b.Succeeded(other, "a") }},
		"a crash":                {kind: "shared", then: func(b *Blame) { b.Succeeded(failed, "b") }},
		"a missing input":        {kind: "input", then: func(b *Blame) { b.Succeeded(failed, "b") }},
		"at most once":           {kind: "exit", policy: protocol.Policy{Once: true}, then: func(b *Blame) { b.Succeeded(failed, "b") }},
	} {
		b := NewBlame(&protocol.Manifest{Level: protocol.CurrentLevel, Policy: c.policy})
		b.Failed("a", new(kinds[c.kind]))
		c.then(b)
		if got := b.Blames("a"); got != c.want {
			t.Errorf("%s: blamed is %v", name, got)
		}
	}
}

func TestFailureOfRankCountsAgainstItsNode(t *testing.T) {
	m := &protocol.Manifest{Level: protocol.CurrentLevel, Ranks: protocol.Ranks{Nodes: 2}, Policy: protocol.Policy{Tries: 3}, Stages: []protocol.Stage{{}}}
	runs := runsOf("a:again")
	runs[0].Run.Rank = "b"

	r := Judge(Case{Manifest: m, Runs: runs, Capable: []peer.ID{"a", "b", "c"}, Blame: NewBlame(m)})
	if r.Tried["a"] || !r.Tried["b"] || r.Patience != patienceBackoff.First {
		t.Errorf("got %+v", r)
	}
}
