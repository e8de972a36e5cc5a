package mesh

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

// The targets of a long queue.
const (
	waitingCPU   = 5.0  // percent of a core per node
	listWithin   = 1.0  // seconds
	maxSlotsIdle = 10.0 // percent
)

const (
	// queuedTask is the length of each job's only task.
	queuedTask = time.Second
	// watchedShare is the percentage of the jobs whose starts are watched.
	watchedShare = 15
	// queueKinds is the number of commands by which jobs are submitted in turn. The first submits scripts.
	queueKinds = 3
)

// queue lets jobs of several kinds wait behind scripts that take all slots. It measures what that costs, and then
// how they start.
func queue(t *trial) {
	t.start(cluster.Config{})
	starts := filepath.Join(t.Dir, "starts")
	t.Must(os.WriteFile(starts, nil, 0o600))
	t.Must(os.WriteFile(filepath.Join(t.Dir, "input"), []byte("one line\n"), 0o600))
	blocker := t.command("submit", "--array", fmt.Sprint("1-", t.nodes), "--", "sleep 86400")
	t.Sleep(t.settle)
	for i := range t.jobs {
		t.submitQueued(i, starts)
	}
	t.Sleep(t.settle)

	var pids []int
	for _, m := range t.mesh.Members {
		pids = append(pids, m.Pid())
	}
	t.Add("processor of a node, most", "% of a core", t.measureIdle(pids).mostCPU).AtMost(waitingCPU)
	began := time.Now()
	t.command("job", "ls")
	t.Add("job ls took", "s", time.Since(began).Seconds()).AtMost(listWithin)

	t.command("job", "cancel", blocker)
	watched := max(2*t.nodes, t.jobs*watchedShare/100)
	first := len(t.awaitStarts(starts, 1))
	began = time.Now()
	order := t.awaitStarts(starts, watched)
	busy := time.Duration(len(order)-max(first, t.nodes)) * queuedTask
	inUse := busy.Seconds() / time.Since(began).Seconds() / float64(t.nodes)
	t.Add("slots idle", "%", 100*(1-inUse)).AtMost(maxSlotsIdle)
	t.Count("most jobs that passed an earlier one", mostOvertakers(order)).AtMost(float64(t.nodes))
}

// command runs meshnode at the first node, and returns its output.
func (t *trial) command(args ...string) string {
	cmd := exec.CommandContext(t.Context(), t.Binary(), append([]string{"--dir", t.mesh.Members[0].Home}, args...)...)
	var stderr bytes.Buffer
	cmd.Dir = t.Dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("meshnode %s: %v: %s", args[0], err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// submitQueued submits job i, whose task adds that number to a file when it starts.
func (t *trial) submitQueued(i int, starts string) {
	task := fmt.Sprintf("echo %d >>'%s'; sleep %g", i, starts, queuedTask.Seconds())
	switch i % queueKinds {
	case 0:
		t.command("submit", "--", task)
	case 1:
		t.command("each", "--detach", task+"; true", ":::", "x")
	default:
		t.command("run", "--detach", "--map", "exec:"+task, "--in", "input")
	}
}

// awaitStarts waits until at least n jobs have started, and returns their numbers in that order.
func (t *trial) awaitStarts(starts string, n int) (order []int) {
	for ; len(order) < n; t.Sleep(cluster.PollInterval) {
		text, err := os.ReadFile(starts)
		t.Must(err)
		order = order[:0]
		for word := range strings.FieldsSeq(string(text)) {
			number, err := strconv.Atoi(word)
			t.Must(err)
			order = append(order, number)
		}
	}
	return order
}

// mostOvertakers returns the most later jobs that started before any one job, or without it. A submitter's scripts
// and its other jobs each have an order of their own.
func mostOvertakers(order []int) (most int) {
	isScript := func(job int) bool { return job%queueKinds == 0 }
	overtakers := map[int]int{}
	started := map[int]bool{}
	for _, job := range order {
		started[job] = true
		for earlier := range job {
			if !started[earlier] && isScript(earlier) == isScript(job) {
				overtakers[earlier]++
				most = max(most, overtakers[earlier])
			}
		}
	}
	return most
}
