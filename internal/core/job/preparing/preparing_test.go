package preparing

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestLocal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Local
		fast, slow := l.Begin("job"), l.Begin("job")
		fast.Preparing("files", 100, 1000)
		slow.Preparing("files", 0, 1000)
		time.Sleep(time.Second)
		fast.Preparing("files", 400, 1000)
		fast.Preparing("files", 300, 1000) // overtaken

		want := []protocol.Preparation{{Job: "job", Worker: "w", What: "files", Done: 400, Total: 1000, Took: time.Second, Left: 2 * time.Second}}
		if got := l.List(time.Now(), "w"); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}

		slow.End()
		slow.Preparing("files", 1, 1000)
		fast.Preparing("files", 1000, 1000)
		fast.Preparing("files", 900, 1000)
		if got := l.List(time.Now(), "w"); len(got) > 0 {
			t.Errorf("late reports revived %+v", got)
		}
	})
}

func TestReports(t *testing.T) {
	var r Reports
	now := time.Now()
	heartbeat := []protocol.Preparation{{Job: "job", Worker: "w"}, {Job: "other", Worker: "w"}, {Job: "job", Worker: "forged"}}
	r.Observe(now, "job", "w", heartbeat, protocol.Progress{})
	if got := r.List(now); !slices.Equal(got, heartbeat[:1]) {
		t.Errorf("got %+v, want only the sender's own for this job", got)
	}
	if got := r.List(now.Add(protocol.ClaimTTL)); len(got) > 0 {
		t.Errorf("a silent worker still has %+v", got)
	}
	r.Observe(now, "job", "w", nil, protocol.Progress{})
	if got := r.List(now); len(got) > 0 {
		t.Errorf("a finished worker still has %+v", got)
	}
}

func TestFetching(t *testing.T) {
	var l Local
	run := l.Begin("job")
	l.Begin("job")
	l.Begin("other").Prepared()
	now := time.Now()
	if !l.Fetching(now, "job") || l.Fetching(now.Add(stallTimeout), "job") {
		t.Error("a job must count as fetching until it stalls")
	}
	run.Prepared()
	if l.Fetching(now, "job") {
		t.Error("a job is fetching although one of its runs has the files")
	}
}
