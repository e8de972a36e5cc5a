package top

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

type fakeScripts struct {
	saved time.Time
	err   error
	reads atomic.Int64
}

func (f *fakeScripts) RunningLogs(_ context.Context, _ protocol.CID, each func(api.LogEntry) error) error {
	f.reads.Add(1)
	if f.err != nil {
		return f.err
	}
	return each(api.LogEntry{Log: "epoch 1\nepoch 2\n"})
}

func (f *fakeScripts) LastCheckpoint(context.Context, protocol.CID, string) (time.Time, bool, error) {
	return f.saved, true, f.err
}

func runningScripts(count int) Snapshot {
	s := Snapshot{At: time.Now(), Nodes: []api.Peer{{ID: "1", Name: "laptop"}, {ID: "2", Name: "box"}}}
	for i := range count {
		s.Jobs = append(s.Jobs, api.JobStatus{
			Job: protocol.NewCID(protocol.CodecRaw, fmt.Append(nil, i)), State: protocol.StateRunning, Running: 1,
			Policy: protocol.Policy{Script: true}, Commands: true, Parts: 1, Submitter: "1", Nodes: []peer.ID{"2"},
		})
	}
	return s
}

func TestRunningScripts(t *testing.T) {
	s := runningScripts(20)
	source := &fakeScripts{saved: s.At.Add(-time.Minute)}
	for _, step := range []struct {
		after time.Duration
		err   error
		reads int64
	}{{0, nil, 8}, {time.Second, nil, 8}, {overview.ScriptInterval, context.DeadlineExceeded, 16}} {
		before := s
		s.At = s.At.Add(step.after)
		source.err = step.err
		s.addScripts(t.Context(), source, &before, "")
		if got := source.reads.Load(); got != step.reads {
			t.Errorf("got %d reads, want %d", got, step.reads)
		}

		text := strings.Join((&model{shown: &s, width: 80}).tables(100), "\n")
		for _, want := range []string{"last line: epoch 2", "running on box, from laptop; last checkpoint 1m"} {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing in\n%s", want, text)
			}
		}
	}
}

func TestReasonToWaitPrecedesLastLines(t *testing.T) {
	s := runningScripts(5)
	s.Jobs = append(s.Jobs, api.JobStatus{Job: protocol.NewCID(protocol.CodecRaw, nil), State: protocol.StatePending, Waiting: "no GPU is free"})
	s.addScripts(t.Context(), &fakeScripts{}, nil, "")

	text := strings.Join((&model{shown: &s, width: 80}).tables(16), "\n")
	if !strings.Contains(text, "waiting: no GPU is free") || strings.Count(text, "last line") != 2 {
		t.Errorf("want the reason and two last lines in\n%s", text)
	}
}

func TestFilterSelectsTheWatchedScripts(t *testing.T) {
	s := runningScripts(20)
	oldest := &s.Jobs[19]
	oldest.Name = "oldest"
	s.addScripts(t.Context(), &fakeScripts{}, nil, "OLDEST")
	if len(s.Scripts) != 1 || s.Scripts[oldest.Job.String()].LastLine != "epoch 2" {
		t.Errorf("got %v", s.Scripts)
	}
}

func TestWideScriptCountsAllItsSlots(t *testing.T) {
	s := Snapshot{Nodes: []api.Peer{
		{ID: "new", State: api.Alive, Slots: 20, Running: 1},
		{ID: "old", State: api.Alive, Slots: 4, Running: 2},
	}}
	s.Usage = []api.Usage{{Node: "new", BusySlots: 16}, {Node: "old"}}
	text := strings.Join((&model{shown: &s, width: 80}).tables(100), "\n")
	for _, want := range []string{"18 of 24 slots busy", "16/20", "2/4"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
}
