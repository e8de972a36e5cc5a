package client

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
)

// runWith returns a run of a task with the given result, which has so many failed commands.
func runWith(task, result, failed int, counts bool) protocol.TaskRun {
	var r protocol.Receipt
	r.AddOutcome(protocol.Outcome{FailedItems: failed})
	return protocol.TaskRun{Task: protocol.Key{Index: task}, Result: jobtest.JobID(result), Counters: r.Counters, Counts: counts}
}

func TestListRuns(t *testing.T) {
	m := jobtest.Manifest(3)
	second, third := protocol.Key{Index: 1}, protocol.Key{Index: 2}
	concat := runWith(0, 9, 0, true)
	concat.Task.Stage = len(m.Stages) - 1
	ended := []protocol.TaskRun{
		runWith(0, 1, 1, false), runWith(0, 2, 0, true),
		{Task: third, Interrupted: "preferred", Superseded: true, Left: jobtest.JobID(3)}, concat,
	}
	live := []protocol.LiveRun{
		{Task: protocol.Key{}},                      // it has ended meanwhile
		{Task: third, SilentSince: time.Unix(1, 0)}, // a standby's view of the superseded run
		{Task: second, SilentSince: time.Unix(1, 0)}, {Task: third}, {Task: protocol.Key{Index: 7}}, {Task: third, Worker: "forged"},
	}

	var got []string
	for _, r := range listRuns(m, ended, live, nil) {
		got = append(got, fmt.Sprintf("%s %s counts=%v result=%v", r.Task, r.State, r.Counts, r.Result.Defined()))
	}
	want := []string{
		"0/0 failed counts=false result=true", "0/0 succeeded counts=true result=true", "0/1 silent counts=false result=false",
		"0/2 superseded counts=false result=true", "0/2 running counts=false result=false",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRunIsSilentOnlyIfNoCoordinatorHearsIt(t *testing.T) {
	silent := func(worker peer.ID, since int64) protocol.LiveRun {
		return protocol.LiveRun{Worker: worker, SilentSince: time.Unix(since, 0)}
	}
	got := distinctLiveRuns([]protocol.LiveRun{silent("a", 1), silent("b", 1), {Worker: "a"}, silent("a", 2), silent("b", 2)})
	if want := []protocol.LiveRun{{Worker: "a"}, silent("b", 1)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAnotherCoordinatorsSuccessOutranksAFailure(t *testing.T) {
	own := []protocol.TaskRun{runWith(0, 1, 1, true), runWith(1, 2, 1, true), runWith(1, 3, 0, false), runWith(2, 4, 1, true)}
	other := []protocol.TaskRun{runWith(0, 5, 0, true), runWith(1, 3, 0, true), runWith(2, 6, 1, true)}

	var counting []protocol.CID
	merged := withSuccesses(own, [][]protocol.TaskRun{own, other, other})
	for _, r := range merged {
		if r.Counts {
			counting = append(counting, r.Result)
		}
	}
	// The success of the second task is known to be lost.
	if want := []protocol.CID{jobtest.JobID(5), jobtest.JobID(2), jobtest.JobID(4)}; !slices.Equal(counting, want) {
		t.Errorf("the results %v count, want %v", counting, want)
	}
	if len(merged) != len(own)+1 || !isDiscarded(merged[0], protocol.Provenance) {
		t.Errorf("the outranked failure must stay, as a discarded run: %v", merged)
	}
}

func TestWaiterGetsEveryStatusWithASilentRun(t *testing.T) {
	heard := statusOf(protocol.JobState{Running: 2})
	silent := statusOf(protocol.JobState{Running: 2, Silent: []protocol.LiveRun{{SilentSince: time.Unix(1, 0)}}})
	if !progressed(heard, silent) || !progressed(silent, silent) || !progressed(silent, heard) || progressed(heard, heard) {
		t.Error("a waiter must get a status exactly if it or the one before has a silent run")
	}
}
