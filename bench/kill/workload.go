package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/squares"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// workload is a job whose tasks are known.
type workload struct {
	spec node.JobSpec
	runs string // file with the number of each task that was started, and again with endMark when it had slept
	want []byte
}

// endMark follows the number of a task that has ended.
const endMark = '.'

// newWorkload writes the input and knows the result.
func newWorkload(dir, name string, tasks int, length time.Duration, copies int) (*workload, error) {
	w := &workload{runs: filepath.Join(dir, name+".runs")}
	path := filepath.Join(dir, name+".input")
	var err error
	if w.want, err = squares.Write(path, tasks); err != nil {
		return nil, err
	}
	if err := os.WriteFile(w.runs, nil, 0o600); err != nil {
		return nil, fmt.Errorf("making the file of runs: %w", err)
	}
	// One short append is atomic, so concurrent tasks do not mix.
	command := fmt.Sprintf(`while read k; do echo $k >>'%[1]s'; sleep %.3[2]f; echo $k $((k*k)); echo $k%[3]c >>'%[1]s'; done`, w.runs, length.Seconds(), endMark)
	w.spec = node.JobSpec{
		Name: name, Map: node.ProgramSpec{Kind: protocol.Exec, Command: command},
		Inputs: []string{path}, Split: squares.LineBytes, Copies: copies, Mode: protocol.Strict,
	}
	return w, nil
}

// sort has the job sort what its tasks print, the largest squares first, in so many parts.
func (w *workload) sort(parts int) error {
	first := node.StageSpec{Name: "squares", Inputs: w.spec.Inputs, Split: w.spec.Split, Steps: []node.ProgramSpec{w.spec.Map}}
	sorted, err := flow.SortLines(flow.Sorting{Name: "sort", Source: node.StageSpec{From: []string{first.Name}}, Partitions: parts}, []string{"-k2,2nr"})
	if err != nil {
		return fmt.Errorf("making the stages of the sort: %w", err)
	}
	w.spec.Map, w.spec.Inputs, w.spec.Split = node.ProgramSpec{}, nil, 0
	w.spec.Stages = append([]node.StageSpec{first}, sorted...)
	lines := bytes.SplitAfter(w.want, []byte("\n"))
	slices.Reverse(lines)
	w.want = bytes.Join(lines, nil)
	return nil
}

// testimony is what the tasks themselves wrote.
type testimony struct {
	starts int // in all
	again  int // tasks that were started more than once
	redone int // tasks that were started after a run of them had ended
}

// testimony counts the runs of tasks. Lines stand in the order of time.
func (w *workload) testimony() (testimony, error) {
	b, err := os.ReadFile(w.runs)
	if err != nil {
		return testimony{}, fmt.Errorf("reading the runs: %w", err)
	}
	var t testimony
	times, ended, redone := map[int]int{}, map[int]bool{}, map[int]bool{}
	for _, field := range bytes.Fields(b) {
		number, isEnd := bytes.CutSuffix(field, []byte{endMark})
		k, err := strconv.Atoi(string(number))
		if err != nil {
			return testimony{}, fmt.Errorf("reading the runs: %w", err)
		}
		if isEnd {
			ended[k] = true
			continue
		}
		t.starts++
		if times[k]++; times[k] == 2 {
			t.again++
		}
		redone[k] = redone[k] || ended[k]
	}
	for _, yes := range redone {
		if yes {
			t.redone++
		}
	}
	return t, nil
}
