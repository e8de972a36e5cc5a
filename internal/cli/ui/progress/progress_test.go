package progress

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

var epoch = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func TestJobText(t *testing.T) {
	two := map[peer.ID]int{"a": 1, "b": 2}
	for _, c := range []struct {
		st   api.JobStatus
		rate float64
		eta  time.Duration
		want string
	}{
		{api.JobStatus{State: protocol.StatePending}, 0, 0, "0/0 tasks, 0 running, 0 queued, 0 workers"},
		{
			api.JobStatus{State: protocol.StateRunning, Total: 40, Done: 12, Running: 4, Queued: 24, Workers: two},
			3 << 19, 12345 * time.Millisecond, "12/40 tasks, 4 running, 24 queued, 1.5 MiB/s, ETA 12s, 2 workers",
		},
		{
			api.JobStatus{State: protocol.StateRunning, Total: 2, Queued: 2, Waiting: "no node\x1b allows exec"},
			0, time.Millisecond, "0/2 tasks, 0 running, 2 queued, 0 workers, waiting: no node\\u001b allows exec",
		},
		{api.JobStatus{State: protocol.StateRunning, Total: 2, Queued: 2}, 0, time.Millisecond, "0/2 tasks, 0 running, 2 queued, ETA 1s, 0 workers"},
		{api.JobStatus{State: protocol.StateProvisional, Total: 2, Done: 2, Workers: two}, 0, 0, "2/2 tasks, finishing, 2 workers"},
		{api.JobStatus{State: protocol.StateFailed, Total: 2, Done: 1, Waiting: "x"}, 0, 0, "1/2 tasks, failed, 0 workers"},
	} {
		if got := jobText(c.st, c.rate, c.eta); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestBytesText(t *testing.T) {
	for got, want := range map[string]string{
		bytesText(1, 0, 0):             "1 B",
		bytesText(1<<20, 4<<20, 1<<10): "1.0 MiB of 4.0 MiB, 1.0 KiB/s, " + render.Duration(3072*time.Second) + " left",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDoneText(t *testing.T) {
	end := epoch.Add(2 * time.Second)
	st := api.JobStatus{Done: 2, Executions: 3, Workers: map[peer.ID]int{"a": 2}}
	if got, want := Summary(st, 1500*time.Millisecond), "2 tasks on 1 node in 1.5s, 1 run again"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	st.Executions, st.Started, st.Finished = 2, &epoch, &end
	if got, want := Summary(st, time.Hour), "2 tasks on 1 node in 2s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMeter(t *testing.T) {
	var m meter
	if m.rate() != 0 || m.eta(10) != 0 {
		t.Error("an empty meter reports a rate or an ETA")
	}
	// Advance by 100 bytes and one task per second, then stall for a whole window.
	for i := range 20 {
		m.add(sample{epoch.Add(time.Duration(i) * time.Second), int64(100 * i), i})
	}
	if got := m.rate(); got != 100 {
		t.Errorf("rate %v", got)
	}
	if got := m.eta(29); got != 10*time.Second {
		t.Errorf("eta %v", got)
	}
	if m.eta(19) != 0 {
		t.Error("a finished job has an ETA")
	}
	for i := 20; i < 32; i++ {
		m.add(sample{epoch.Add(time.Duration(i) * time.Second), 1900, 19})
	}
	if got := m.rate(); got != 0 {
		t.Errorf("rate of a stalled job %v", got)
	}
	m.add(sample{epoch.Add(33 * time.Second), 0, 0}) // a restarted node reports less progress
	if m.rate() != 0 || m.eta(40) != 0 {
		t.Errorf("going backwards: %v, %v", m.rate(), m.eta(40))
	}
}

func TestMeterIsBounded(t *testing.T) {
	var m meter
	for i := range 100_000 {
		m.add(sample{epoch.Add(time.Duration(i) * time.Millisecond), int64(i), i})
	}
	if n := len(m.samples); n > maxSamples {
		t.Errorf("%d samples", n)
	}
	if got := m.rate(); got < 900 || got > 1100 {
		t.Errorf("rate %v, want about 1000", got)
	}
}

func TestLines(t *testing.T) {
	var out bytes.Buffer
	l := &lines{w: &out, what: "running", last: epoch}
	for _, c := range []struct {
		at    time.Duration
		state string
		done  int64
		shown bool
	}{
		{0, "running", 0, true},                        // a new state
		{500 * time.Millisecond, "running", 50, false}, // too soon
		{time.Second, "running", 50, true},
		{3 * time.Second, "running", 59, false}, // less than a tenth more
		{4 * time.Second, "running", 60, true},
		{13 * time.Second, "running", 60, false},
		{14 * time.Second, "running", 60, true}, // periodic update
		{14100 * time.Millisecond, "final", 100, true},
	} {
		out.Reset()
		l.draw(epoch.Add(c.at), "text", c.state, c.done, 100)
		want := ""
		if c.shown {
			want = "running: text\n"
		}
		if out.String() != want {
			t.Errorf("at %v: got %q, want %q", c.at, out.String(), want)
		}
	}
}

func TestQuickTransferPrintsNothing(t *testing.T) {
	var out bytes.Buffer
	l := &lines{w: &out, what: "adding", last: epoch}
	l.draw(epoch.Add(900*time.Millisecond), "text", "", 10, 10)
	l.draw(epoch.Add(900*time.Millisecond), "text", "", 10, 0)
	if out.Len() > 0 {
		t.Errorf("got %q", out.String())
	}
}

// TestBar checks that a bar can be closed, whether or not it has drawn.
func TestBar(t *testing.T) {
	for _, draws := range []int{0, 3} {
		f, err := os.CreateTemp(t.TempDir(), "")
		if err != nil {
			t.Fatal(err)
		}
		b := newBar(f, "running")
		for i := range draws {
			b.draw(epoch, "text", "", int64(i), 2)
		}
		b.close()
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPlainWithoutATerminal(t *testing.T) {
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	d := New(f, "running")
	d.Job(api.JobStatus{State: protocol.StateRunning, Total: 3})
	d.Close()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(string(text), "running: 0/3 tasks") || strings.Contains(string(text), "\x1b") {
		t.Errorf("got %q", text)
	}
}

func TestDrainTextOmitsZeroCounts(t *testing.T) {
	for _, tt := range []struct {
		status api.DrainStatus
		want   string
	}{
		{api.DrainStatus{Phase: api.DrainTasks}, "refusing new work"},
		{api.DrainStatus{Phase: api.DrainTasks, Running: 2}, "refusing new work, waiting for 2 tasks to finish"},
		{api.DrainStatus{Phase: api.DrainTasks, Running: 1, Unheard: 3}, "refusing new work, waiting for 1 task to finish and 3 messages to be acknowledged"},
		{api.DrainStatus{Phase: api.DrainLedger}, "handing over job state"},
		{api.DrainStatus{Phase: api.DrainLedger, Jobs: 90, JobsDone: 40}, "handing over job state, 40 of 90 jobs"},
		{api.DrainStatus{Phase: api.DrainLedger, Unheard: 1}, "handing over job state, waiting for 1 message to be acknowledged"},
	} {
		if got := drainText(tt.status); got != tt.want {
			t.Errorf("drainText(%+v) = %q, want %q", tt.status, got, tt.want)
		}
	}
}
