package kill

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// endMark follows a task's number in the runs file when the task ends, and not when it starts.
	endMark = "."
	// safeNotice is part of the line with which an attached command reports its job's commit.
	safeNotice = "the job is now safe"
	// attachedBytes is the size of an attached job's input. A node reads so large a file in place,
	// and starts the job before it copies the file.
	attachedBytes = 8 << 20
)

// newJob writes the input of a job whose tasks log their runs to the input's path with ".runs".
func (t *trial) newJob(name string, in squares.Input, length time.Duration) (*squares.Job, error) {
	path := filepath.Join(t.Dir, name)
	// Short appends are atomic, so the lines of concurrent tasks do not interleave.
	const command = `while read k; do echo $k >>'%[1]s'; sleep %.3[2]f; echo $k $((k*k)); echo $k%[3]s >>'%[1]s'; done`
	return squares.New(path, in, fmt.Sprintf(command, path+".runs", length.Seconds(), endMark))
}

// prepareJob writes the input of the job that the faults hit.
func (t *trial) prepareJob() {
	in := squares.Input{Tasks: t.tasks}
	if t.attached {
		in.Line = attachedBytes / t.tasks
	}
	var err error
	t.work, err = t.newJob("kill", in, t.length)
	t.Must(err)
	spec := &t.work.Spec
	spec.Copies, t.runs = t.copies, spec.Inputs[0]+".runs"
	t.Must(os.WriteFile(t.runs, nil, 0o600))
	if !t.sort {
		return
	}
	first := node.StageSpec{Name: "squares", Inputs: spec.Inputs, Split: spec.Split, Steps: []node.ProgramSpec{spec.Map}}
	sorting := flow.Sorting{Name: "sort", Source: node.StageSpec{From: []string{first.Name}}, Partitions: t.nodes * t.slots}
	descending, err := flow.SortLines(sorting, []string{"-k2,2nr"})
	t.Must(err)
	spec.Map, spec.Inputs, spec.Split = node.ProgramSpec{}, nil, 0
	spec.Stages = append([]node.StageSpec{first}, descending...)
	lines := bytes.SplitAfter(t.work.Want, []byte("\n"))
	slices.Reverse(lines)
	t.work.Want = bytes.Join(lines, nil)
}

// submitAttached starts the job with meshnode run, and returns once that command says that the job is
// safe. The tasks block until then, so that the job cannot end first.
func (t *trial) submitAttached(submitter *cluster.Member) (protocol.CID, error) {
	spec, gate := t.work.Spec, filepath.Join(t.Dir, "safe")
	command := fmt.Sprintf(`until [ -e '%s' ]; do sleep 0.1; done; tr -d ' ' | %s`, gate, spec.Map.Command)
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, t.Binary(), "--dir", submitter.Home, "run", "--map", "exec:"+command,
		"--in", spec.Inputs[0], "--split", strconv.FormatInt(spec.Split, 10), "--mode", string(spec.Mode))
	t.Cleanup(func() error {
		cancel()
		_ = cmd.Wait() // it fails when its node is killed
		return nil
	})
	stderr, err := cmd.StderrPipe()
	t.Must(err)
	t.Must(cmd.Start())
	var printed []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); printed = append(printed, lines.Text()) {
		if strings.Contains(lines.Text(), safeNotice) {
			jobs, err := submitter.Client.Jobs(ctx)
			t.Must(err)
			if len(jobs) != 1 {
				t.Fatalf("the submitter lists %d jobs instead of one", len(jobs))
			}
			return jobs[0].Job, os.WriteFile(gate, nil, 0o600)
		}
	}
	return "", fmt.Errorf("meshnode run did not say %q, only %q", safeNotice, printed)
}

// probe submits a job of one task at a node, and waits for it to end. It returns the seconds until the
// commit, or never. Probes run concurrently with the trial.
func (t *trial) probe(m *cluster.Member) float64 {
	var id protocol.CID
	job, err := t.newJob(fmt.Sprint("probe", m.Index), squares.Input{Tasks: 1}, time.Millisecond)
	began := time.Now()
	if err == nil {
		id, err = m.Client.Submit(t.Context(), job.Spec, nil)
	}
	took := time.Since(began).Seconds()
	if err != nil {
		t.Error(fmt.Errorf("node %d did not accept a probe job within %.3f s: %w", m.Index, took, err))
		return never
	}
	if _, err := cluster.AwaitFinal(t.Context(), m.Client, id, nil); err != nil {
		t.Error(fmt.Errorf("the probe of node %d: %w", m.Index, err))
	}
	return took
}

// countRuns reads the runs file, whose lines are in chronological order. It returns the starts of all
// tasks, the tasks that started more than once, and those that started again after a run had ended.
func countRuns(log string) (starts, again, redone int) {
	times, ended, restarted := map[string]int{}, map[string]bool{}, map[string]bool{}
	for field := range strings.FieldsSeq(log) {
		task, isEnd := strings.CutSuffix(field, endMark)
		if isEnd {
			ended[task] = true
			continue
		}
		starts++
		if times[task]++; times[task] == 2 {
			again++
		}
		if ended[task] {
			restarted[task] = true
		}
	}
	return starts, again, len(restarted)
}
