package brief

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

var (
	id    = protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	retry = protocol.NewCID(protocol.CodecDagCBOR, []byte("retry"))
)

func queuedScript() Job {
	now := time.Now()
	return Job{
		Program: "meshnode", Now: now,
		Status: api.JobStatus{
			Job: id, Name: "train", State: protocol.StateRunning, Policy: protocol.Policy{Script: true}, Commands: true, Parts: 1,
			Started: new(now.Add(-time.Minute)),
		},
		Setup: recap.Setup{Command: "python train.py", Provenance: shellcmd.Provenance{Project: "/p", Commit: strings.Repeat("a", 40), HasChanges: true}},
	}
}

func (j *Job) end(state protocol.State) {
	j.Status.State = state
	j.Status.Finished = &j.Now
	j.Status.RunTime = 5 * time.Second
	j.Status.Nodes = []peer.ID{"node"}
}

func TestRows(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Job)
		want   []string
	}{
		"waiting": {
			func(j *Job) { j.Status.Waiting, j.Status.Place = "all nodes are busy", 2 },
			[]string{"state: waiting to start", "why: all nodes are busy; the job is number 2 in line", "next: it starts by itself"},
		},
		"preempted": {
			func(j *Job) {
				j.Status.Preempted, j.Status.PreemptedBy = 1, id
				j.Status.Place = 1
				j.Script.HasCheckpoint = true
			},
			[]string{"state: waiting: it was preempted", "resume from its checkpoint", "gave way to: job JOB", "next: it starts by itself"},
		},
		"running": {
			func(j *Job) { j.Status.Running, j.Status.Preempted, j.Script.LastLine = 1, 1, "epoch 2" },
			[]string{"state: running", "last line: epoch 2", "next: follow it: meshnode job logs -f JOB"},
		},
		"succeeded": {
			func(j *Job) {
				j.end(protocol.StateFinal)
				j.Files.Files = []recap.File{{Name: "plot.png"}}
			},
			[]string{"state: succeeded after 5", "from: /p, commit aaaaaaaaaaaa with changes", "files: plot.png", "job result JOB --files ."},
		},
		"failed": {
			func(j *Job) {
				j.end(protocol.StateFinal)
				j.Status.CommandsFailed = 1
				j.Failure = api.CommandFailure{Reason: "exit status 3", Stderr: "ValueError"}
			},
			[]string{"state: failed after 5", "exit status 3", "it printed: ValueError", "next: read its log", "fix: meshnode job retry JOB"},
		},
		"setbacks": {
			func(j *Job) {
				j.end(protocol.StateFinal)
				j.Status.Policy.Tries = 3
				j.Attempts = recap.Attempts{Tasks: 1, Most: 2}
				j.Lost = []recap.LostRun{{Node: "node", Why: "its node is offline"}}
				j.Files.Outcome = &shellcmd.Outcome{Left: []string{"model.pt"}, Kept: true}
			},
			[]string{
				"attempts: 2 of 3", "lost: 1 run, on ", ": its node is offline",
				"left behind: model.pt stayed on the worker", "job result JOB --leftovers --files DIR",
			},
		},
		"retried": {
			func(j *Job) {
				j.end(protocol.StateFailed)
				j.Retry = retry
			},
			[]string{"state: failed", "next: see its retry: meshnode job status " + retry.String()},
		},
		"timed out": {
			func(j *Job) {
				j.end(protocol.StateFinal)
				j.Status.CommandsFailed = 1
				j.Files.Outcome = &shellcmd.Outcome{Exit: -1, Signal: 15}
			},
			[]string{"job retry JOB --timeout TIME"},
		},
		"failed dependency": {
			func(j *Job) {
				j.end(protocol.StateFailed)
				j.Status.Cause = protocol.CauseDependency
			},
			[]string{"job retry JOB --after NEW"},
		},
		"offline node": {
			func(j *Job) {
				j.Status.Waiting = "its node is offline"
				j.Status.Candidates = []protocol.Candidate{{Node: "node", Obstacle: protocol.ObstacleOffline}}
			},
			[]string{"next: start a node"},
		},
		"crash loop": {
			func(j *Job) {
				j.Status.Service = &api.ServiceStatus{CrashLoop: true}
				j.Status.Service.LastExit = &api.ReplicaExit{Reason: "exit status 3", Tail: "ValueError\n(exit status 3)\n"}
			},
			[]string{"it printed: ValueError", "next: read its log"},
		},
		"lost": {
			func(j *Job) {
				j.end(protocol.StateFailed)
				j.Status.Error = "its nodes were lost\nmore\nthe last line\n"
			},
			[]string{"state: failed", "error: its nodes were lost\nerror: the last line"},
		},
		"many reasons": {
			func(j *Job) {
				j.Status.Waiting = "no node has room"
				for reason := range strings.FieldsSeq("a b c d e f g h i") {
					j.Status.Candidates = append(j.Status.Candidates, protocol.Candidate{Node: "node", Reason: reason})
				}
			},
			[]string{"why: no node has room", "more: 6 lines; see: meshnode job status JOB --verbose\nnext: "},
		},
	} {
		j := queuedScript()
		c.change(&j)
		rows, text := j.Rows(), ""
		for _, row := range rows {
			text += strings.ReplaceAll(strings.Join(row, ": "), id.String(), "JOB") + "\n"
		}
		if len(rows) > MaxRows {
			t.Errorf("%s: %d rows:\n%s", name, len(rows), text)
		}
		for _, want := range append(c.want, "command: python train.py") {
			if !strings.Contains(text, want) {
				t.Errorf("%s: the status lacks %q:\n%s", name, want, text)
			}
		}
	}
}
