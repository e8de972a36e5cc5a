package backlog

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

var epoch = time.Unix(1_800_000_000, 0)

func manifest() *protocol.Manifest {
	return &protocol.Manifest{Copies: 3, Stages: []protocol.Stage{{Tasks: 1, Steps: []protocol.Program{{Kind: protocol.Func, Func: "f@1"}}}}}
}

func jobID(i int) protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, i)) }

func placeAt(since, class int) Place {
	p := Place{Copies: 3, Since: int64(since), Review: epoch.Add(time.Hour).UnixMicro()}
	binary.BigEndian.PutUint32(p.Class[:], uint32(class))
	return p
}

// alone returns the Backlog of a mesh's only node, which has parked some jobs.
func alone(window, jobs int, classOf func(int) int) *Backlog {
	b := New("self", window)
	b.SetMembers(epoch, []peer.ID{"self"}, nil)
	for i := range jobs {
		b.Park(epoch, jobID(i), placeAt(i, classOf(i)))
	}
	return b
}

func oneClass(int) int { return 0 }

// load loads what the Backlog asks for.
func load(b *Backlog, now time.Time) []protocol.CID {
	jobs := b.Next(now, maxSeats*2).Load
	for _, id := range jobs {
		b.Add(id, Place{})
	}
	return jobs
}

func TestWhenSeatIsFreed(t *testing.T) {
	for need, after := range map[scheduler.Need]time.Duration{
		scheduler.NeedsChange: 0, scheduler.NeedsTime: runsLong, scheduler.NeedsOthers: stallsLong, scheduler.NeedsRoom: time.Hour,
	} {
		b := alone(1, 2, oneClass)
		load(b, epoch)
		waited := time.Duration(0)
		for ; waited < time.Hour; waited += runsLong {
			b.Report(epoch.Add(waited), jobID(0), need)
			if len(load(b, epoch.Add(waited))) > 0 {
				break
			}
		}
		if waited != after {
			t.Errorf("with the need %d, the next job was loaded after %v, want %v", need, waited, after)
		}
	}
}

func TestUrgentJobDisplacesLastOfWindow(t *testing.T) {
	b, urgent := alone(2, 5, oneClass), placeAt(9, 0)
	load(b, epoch)
	urgent.Priority = 1
	b.Add(jobID(9), urgent)
	b.Report(epoch, jobID(9), scheduler.NeedsRoom)
	if got := b.Next(epoch, 0).Changed; !slices.Equal(got, []protocol.CID{jobID(1), jobID(9)}) || !b.Postponed(jobID(1)) || b.Postponed(jobID(9)) {
		t.Errorf("the jobs %v have changed, want the second one postponed in favor of the urgent one", got)
	}
}

func TestManyQueuesTakeTurns(t *testing.T) {
	const queues = 3 * maxSeats
	b, served, loaded := alone(32, queues, func(i int) int { return i }), map[protocol.CID]bool{}, map[protocol.CID]bool{}
	for now := epoch; now.Before(epoch.Add(3 * longTurn)); now = now.Add(time.Second) {
		for _, id := range load(b, now) {
			served[id], loaded[id] = true, true
		}
		for id := range loaded {
			if b.Postponed(id) {
				b.Park(now, id, Place{Since: b.entries[id].since, Review: placeAt(0, 0).Review})
				delete(loaded, id)
			}
		}
		if len(loaded) > maxSeats {
			t.Fatalf("%d jobs are loaded", len(loaded))
		}
	}
	if len(served) != queues {
		t.Errorf("%d of %d queues have had a turn", len(served), queues)
	}

	b.Add(jobID(queues), placeAt(queues, queues))
	b.Report(epoch, jobID(queues), scheduler.NeedsRoom)
	if load(b, epoch); b.Postponed(jobID(queues)) {
		t.Error("a new job waits for the turn of its queue")
	}
}

func TestJobThatFailsToLoadHidesNoOther(t *testing.T) {
	b := alone(1, 2, oneClass)
	b.Failed(epoch, b.Next(epoch, 1).Load[0])
	if got := load(b, epoch); !slices.Equal(got, []protocol.CID{jobID(1)}) {
		t.Fatalf("got %v, want the second job", got)
	}
	later := epoch.Add(reloadAfter)
	b.Tick(later, later, time.Second)
	if got := load(b, later); !slices.Equal(got, []protocol.CID{jobID(0)}) {
		t.Errorf("got %v, want the first job again", got)
	}
}

func TestDormantJobsNeedNoHeartbeats(t *testing.T) {
	b, m := New("a", 1), manifest()
	m.Schedule.Begin, m.RunUntil = epoch.Add(time.Hour), epoch.Add(2*time.Hour)
	b.SetMembers(epoch, []peer.ID{"a", "b"}, nil)
	for i := range 20 {
		b.Park(epoch, jobID(i), PlaceOf(m).Parked(epoch, m, scheduler.Obstacle{Until: m.Schedule.Begin, IsStart: true}))
	}
	later := epoch.Add(time.Minute)
	if b.Tick(later, later, time.Second) || b.Busy(later) || len(b.Followers(later)) > 0 {
		t.Error("the node sends or expects heartbeats an hour before the start")
	}
	if got := b.Followers(m.Schedule.Begin.Add(-quietLead)); !slices.Equal(got, []peer.ID{"b"}) {
		t.Errorf("shortly before the start, it vouches to %v", got)
	}
}

func TestClassSeparatesWhatWorkersTellApart(t *testing.T) {
	base := PlaceOf(manifest()).Class
	for name, c := range map[string]struct {
		change func(*protocol.Manifest)
		isSame bool
	}{
		"name":       {func(m *protocol.Manifest) { m.Name = "other" }, true},
		"priority":   {func(m *protocol.Manifest) { m.Policy.Priority = 3 }, true},
		"submitter":  {func(m *protocol.Manifest) { m.Submitter = "other" }, false},
		"labels":     {func(m *protocol.Manifest) { m.Require.Labels = []string{"gpu"} }, false},
		"time limit": {func(m *protocol.Manifest) { m.Policy.TimeLimit = time.Minute }, false},
		"depth":      {func(m *protocol.Manifest) { m.Origin.Depth = 1 }, false},
		"ranks":      {func(m *protocol.Manifest) { m.Ranks.Nodes = 2 }, false},
		"recipients": {func(m *protocol.Manifest) { m.Secrets = &protocol.Secrets{Recipients: []peer.ID{"a"}} }, false},
	} {
		m := manifest()
		if c.change(m); (PlaceOf(m).Class == base) != c.isSame {
			t.Errorf("with another %s, the class is the same: %v", name, !c.isSame)
		}
	}
}

func TestParkedJobTakesLittleMemory(t *testing.T) {
	const jobs = 50_000
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	before := heap()
	b := alone(32, jobs, oneClass)
	if each := (heap() - before) / b.Len(); each > 250 {
		t.Errorf("a job takes %d bytes", each)
	}
}
