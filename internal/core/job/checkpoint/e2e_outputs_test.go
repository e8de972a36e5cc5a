//go:build e2e

package checkpoint

import (
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestOutputsOfRanks(t *testing.T) {
	const both = "its standard output (rank 1), rows (rank 1)"
	for name, c := range map[string]struct {
		attempts                []string
		earlier, returnsNone    bool // earlier applies to the first attempt
		exchanged               bool
		wantOutputs, wantDoubts string
	}{
		"both save": {
			attempts: []string{"0:row 1:row 0:save 1:save 20s 0:row 1:row"}, wantOutputs: "0/0 1/1"},
		"both save twice": {
			attempts: []string{"0:row 1:row 0:save 1:save 20s", "0:row 1:row 0:save 1:save 20s"}, wantOutputs: "00/00 11/11"},
		"both save and fail": {
			attempts: []string{"1s 1:row 0:save 1:save 0:fail 1:fail"}, wantOutputs: "/ 1/1"},
		"one saves a little later": {
			attempts: []string{"0:row 1:row 0:save 200ms 1:save 600ms 0:row 20s"}, wantOutputs: "0/0 1/1"},
		"a writer has moved on": {
			attempts: []string{"0:save 1:save 20s 1:row 20s 0:save 20s"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a resumed writer has moved on": {
			attempts: []string{"0:save 1:save 20s", "1:row 20s 0:save 20s"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a quiet follower": {
			attempts: []string{"1:row 1s 0:row 0:save 20s 1:row"}, wantOutputs: "0/0 1/1"},
		"a quiet follower twice": {
			attempts: []string{"1:row 1s 0:save 20s", "1:row 1s 0:save 20s"}, wantOutputs: "/ 11/11"},
		"the first rank follows": {
			attempts: []string{"0:row 1s 1:save 20s"}, wantOutputs: "0/0 /"},
		"a follower without output": {
			attempts: []string{"1s 0:save 0:fail 1:fail"}, wantOutputs: "/ /"},
		"a change just before": {
			attempts: []string{"1s 1:row 100ms 0:save 20s"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a change during a long save": {
			attempts: []string{"0:begin 1s 1:row 5s 0:save 20s"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a change just after": {
			attempts: []string{"1s 0:save 300ms 1:row 20s"}, wantOutputs: "/ /", wantDoubts: both},
		"a doubt lasts": {
			attempts: []string{"1:file 0:save 20s", "1s 0:save 20s"}, wantOutputs: "/ /1", wantDoubts: "rows (rank 1)"},
		"a follower is stopped at once": {
			attempts: []string{"1:row 1s 0:save 0:fail 1:fail"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a follower has ended before": {
			attempts: []string{"1:row 1s 1:fail 5s 0:save 20s"}, wantOutputs: "/ 1/1", wantDoubts: both},
		"a writer has moved on and ended": {
			attempts:    []string{"0:save 1:save 20s 1:row 1:fail 0:save 20s"},
			wantOutputs: "/ /", wantDoubts: otherDoubt + " (rank 1)"},
		"a follower is stopped later": {
			attempts: []string{"1:row 1s 0:save 0:fail 1s 1:fail"}, wantOutputs: "/ 1/1"},
		"a follower is lost": {
			attempts:    []string{"1:row 1s 0:save 20s 1:row 1:lost 0:save 0:fail"},
			wantOutputs: "/ 1/1", wantDoubts: otherDoubt + " (rank 1)"},
		"a silent follower is lost": {
			attempts: []string{"1s 1:lost 0:save 0:fail"}, returnsNone: true, wantOutputs: "/ /"},
		"an earlier release has saved": {
			attempts: []string{"1:row 1s 0:save 20s"}, earlier: true, wantOutputs: "/ /lost"},
		"that loss lasts": {
			attempts: []string{"1:row 1s 0:save 20s", "1:row 1s 0:save 20s"}, earlier: true, wantOutputs: "/ /lost"},
		"exchanged files": {
			attempts: []string{"1:file 1s 0:file 0:save 20s"}, exchanged: true, wantOutputs: "/0 /"},
		"a file that is not exchanged yet": {
			attempts: []string{"1:file 1s 0:save 20s"}, exchanged: true, wantOutputs: "/ /lost"},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				f := newFixture(t, 2)
				f.work.Manifest.Ranks.FirstOnly = c.exchanged
				returns := []shellcmd.Return{{Base: "rows"}}
				if c.returnsNone {
					returns = nil
				}
				for i, steps := range c.attempts {
					a := f.playAttempt(i > 0 || !c.earlier, returns...)
					a.play(steps)
					a.end()
				}

				a := f.playAttempt(true, returns...)
				defer a.end()
				if !a.ranks[0].Root().Defined() {
					t.Fatal("no checkpoint was saved")
				}
				if outputs, doubts := a.describe(); outputs != c.wantOutputs || doubts != c.wantDoubts {
					t.Errorf("resumed with %q and doubts %q; want %q and %q", outputs, doubts, c.wantOutputs, c.wantDoubts)
				}
			})
		})
	}
}
