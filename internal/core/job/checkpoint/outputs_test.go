package checkpoint

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

// playedAttempt is an attempt of two ranks, which print their rows and append them to the file "rows".
type playedAttempt struct {
	*Gathering
	t     *testing.T
	ranks []playedRank
}

func (f *fixture) playAttempt(outputs bool, returns ...shellcmd.Return) *playedAttempt {
	g, ranks := f.startRanks(outputs, returns...)
	return &playedAttempt{g, f.t, ranks}
}

func (a *playedAttempt) read(rank int, name string) string {
	text, _ := os.ReadFile(filepath.Join(a.ranks[rank].top, name))
	return string(text)
}

// write appends to a file, and gives it the time of the simulated clock.
func (a *playedAttempt) write(rank int, name, text string) {
	file := filepath.Join(a.ranks[rank].top, name)
	jobtest.Must(a.t, os.MkdirAll(filepath.Dir(file), 0o700))
	jobtest.Must(a.t, os.WriteFile(file, []byte(a.read(rank, name)+text), 0o600))
	jobtest.Must(a.t, os.Chtimes(file, time.Time{}, time.Now()))
}

// play does steps such as "1:row", in which rank 1 makes a row, and waits for those that are durations.
func (a *playedAttempt) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		if pause, err := time.ParseDuration(step); err == nil {
			time.Sleep(pause)
			synctest.Wait() // so that no poll falls within a step
			continue
		}
		rank := int(step[0] - '0')
		r := a.ranks[rank]
		switch verb := step[2:]; verb {
		case "row":
			_, _ = io.WriteString(r, step[:1])
			a.write(rank, "rows", step[:1])
		case "file":
			a.write(rank, "rows", step[:1])
		case "begin":
			a.write(rank, state+".tmp", "x")
		case "save":
			_ = os.Remove(filepath.Join(r.top, state+".tmp")) // it may not exist
			a.write(rank, state+step[:1], "x")
		case "fail", "lost":
			r.stop()
			if verb == "fail" {
				r.Finish(a.t.Context(), false, workspace.ScriptExit{Intact: true})
			}
			a.Leave(rank)
		}
	}
}

// end loses the ranks that still run, and saves the last checkpoint.
func (a *playedAttempt) end() {
	a.play("0:lost 1:lost")
	a.Finish()
}

// describe returns what each rank has resumed with, and the outputs that the warning names.
func (a *playedAttempt) describe() (outputs, doubts string) {
	var all []string
	for rank, r := range a.ranks {
		stdout, err := io.ReadAll(r.Restored())
		jobtest.Must(a.t, err)
		text := string(stdout) + "/" + a.read(rank, "rows")
		if !a.HasOutputs(rank) {
			text += "lost"
		}
		all = append(all, text)
	}
	_, doubts, _ = strings.Cut(strings.Join(a.ranks[0].source.Warnings, ""), "parts: ")
	return strings.Join(all, " "), doubts
}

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

func TestRankOfAnEarlierReleaseGetsNoOutputs(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		a := f.playAttempt(true, shellcmd.Return{Base: "rows"})
		a.play("1:row 1s 0:save 20s")
		a.end()
		a = f.playAttempt(false, shellcmd.Return{Base: "rows"})
		defer a.end()
		if outputs, _ := a.describe(); outputs != "/ /lost" {
			t.Errorf("resumed with %q", outputs)
		}
	})
}

func TestRetryReplacesTheOutputOfAnotherRank(t *testing.T) {
	c := contents{common: tree{}, outputs: map[int]contents{1: partsOf("a=1 b=1")[0]}}
	conflicts, isChanged := c.rebase(merge.Listing{"d/a": "file new"}, merge.Ours)
	files := c.outputs[1].common
	if _, remains := files["d/a"]; remains || len(files) != 1 || len(conflicts) != 1 || !isChanged {
		t.Errorf("kept %v, with the conflicts %q", files, conflicts)
	}
}
