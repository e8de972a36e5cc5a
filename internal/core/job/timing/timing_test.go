package timing

import (
	"math"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const sec = time.Second

func at(d time.Duration) *time.Time {
	t := time.Unix(1e9, 0).Add(d)
	return &t
}

func run(stage int, worker peer.ID, took, fetching time.Duration) protocol.TaskRun {
	var r protocol.Receipt
	r.AddOutcome(protocol.Outcome{Fetching: fetching})
	return protocol.TaskRun{Task: protocol.Key{Stage: stage}, Worker: worker, Took: took, Counters: r.Counters, Counts: true}
}

func done(task string, d time.Duration) api.StoryEvent {
	return api.StoryEvent{Kind: protocol.EventDone, Tasks: []string{task}, At: *at(d)}
}

// mapReduce returns a job of 30 s: 16 s of maps on two of three workers, a reducer of 4 s, and a result at 24 s.
func mapReduce() Job {
	steps := []protocol.Program{{Kind: protocol.Exec}}
	return Job{
		Manifest: &protocol.Manifest{Stages: []protocol.Stage{
			{Name: "map", Kind: protocol.MapStage, Tasks: 3, Splits: protocol.NewCID(protocol.CodecRaw, nil), Steps: steps},
			{Name: "reduce", Kind: protocol.ReduceStage, Tasks: 1, From: []int{0}, Steps: steps},
		}},
		Status: api.JobStatus{State: protocol.StateFinal, Started: at(0), Finished: at(30 * sec)},
		Runs:   []protocol.TaskRun{run(0, "a", 8*sec, sec), run(0, "a", 8*sec, sec), run(0, "b", 6*sec, 0), run(1, "b", 4*sec, sec)},
		Events: []api.StoryEvent{done("0/1", 18*sec), done("1/0", 24*sec)},
		Slots:  map[peer.ID]int{"a": 1, "b": 1, "c": 1},
	}
}

func TestPhases(t *testing.T) {
	type seconds [6]time.Duration // waiting, fetching, running, serial, copying; and the time on twice the nodes
	plain := seconds{4, 2, 14, 4, 6, 22}
	for _, c := range []struct {
		name   string
		change func(*Job)
		want   seconds
	}{
		{"plain", func(*Job) {}, plain},
		{"the workers have left", func(j *Job) { j.Slots = nil }, plain},
		{"a slot for every task", func(j *Job) { j.Slots["a"] = 4 }, seconds{12, 1, 7, 4, 6, 30}},
		{"wide tasks", func(j *Job) { j.Slots["a"], j.Manifest.Require.Cores = 4, 4 }, plain},
		{"overlapping stages", func(j *Job) { j.Events[1] = done("1/0", 10*sec) }, seconds{0, 1, 7, 2, 20, 26}},
		{"no history", func(j *Job) { j.Events = nil }, seconds{10, 2, 14, 4, 0, 22}},
		{"a fast clock", func(j *Job) { j.Events[1] = done("1/0", time.Hour) }, seconds{10, 2, 14, 4, 0, 22}},
		{"still copying", func(j *Job) { j.Status.State = protocol.StateProvisional }, seconds{4, 2, 14, 4, 16, 32}},
		{"a late second run", func(j *Job) {
			j.Events = append(j.Events, done("0/1", 29*sec))
			j.Runs = append(j.Runs, protocol.TaskRun{Worker: "c", Took: 20 * sec})
		}, plain},
		{"impossible runs", func(j *Job) {
			j.Runs = []protocol.TaskRun{run(7, "a", sec, 0), run(0, "a", math.MaxInt64, math.MaxInt64)}
		}, seconds{0, 24, 0, 0, 6, 30}},
	} {
		j := mapReduce()
		c.change(&j)
		got := Of(j, *at(40 * sec))
		for i := range c.want {
			c.want[i] *= sec
		}
		if (seconds{got.Waiting, got.Fetching, got.Running, got.Serial, got.Copying, got.Doubled}) != c.want {
			t.Errorf("%s: got %+v, want %v", c.name, *got, c.want)
		}
		if got.Waiting+got.Fetching+got.Running+got.Serial+got.Copying != got.Total {
			t.Errorf("%s: the phases of %+v do not add up", c.name, *got)
		}
	}
}

func TestOnlyAResultHasATiming(t *testing.T) {
	for name, change := range map[string]func(*Job){
		"failed":       func(j *Job) { j.Status.State = protocol.StateFailed },
		"not started":  func(j *Job) { j.Status.Started = nil },
		"unknown runs": func(j *Job) { j.Runs = nil },
	} {
		j := mapReduce()
		change(&j)
		if got := Of(j, *at(time.Hour)); got != nil {
			t.Errorf("%s: got %+v", name, *got)
		}
	}
}

func TestSuggestions(t *testing.T) {
	type changes []func(*Job)
	stored := func(copies int, spread bool) func(*Job) {
		return func(j *Job) { j.Manifest.Stored = []protocol.StoredInput{{Copies: copies, Spread: spread}} }
	}
	slowReducer := func(j *Job) { j.Runs[3].Took = 20 * sec }
	for _, c := range []struct {
		name               string
		changes            changes
		spread, partitions bool
	}{
		{"plain", nil, false, false},
		{"only the holders worked", changes{stored(2, false)}, true, false},
		{"already spread", changes{stored(2, true)}, false, false},
		{"every worker is a holder", changes{stored(3, false)}, false, false},
		{"fast fetches", changes{stored(1, false)}, false, false},
		{"slow fetches", changes{stored(1, false), func(j *Job) { j.Runs[0] = run(0, "a", 8*sec, 6*sec) }}, true, false},
		{"a short job", changes{stored(2, false), func(j *Job) { j.Status.Finished = at(sec) }}, false, false},
		{"a slow reducer", changes{stored(2, false), slowReducer}, false, true},
		{"one slot", changes{slowReducer, func(j *Job) { j.Slots = map[peer.ID]int{"a": 1} }}, false, false},
		{"two reducers", changes{slowReducer, func(j *Job) { j.Manifest.Stages[1].Tasks = 2 }}, false, false},
		{"built in", changes{slowReducer, func(j *Job) { j.Manifest.Stages[1].Steps[0].Kind = protocol.Builtin }}, false, false},
	} {
		j := mapReduce()
		for _, change := range c.changes {
			change(&j)
		}
		if got := Of(j, *at(time.Hour)); got.SuggestSpread != c.spread || got.SuggestPartitions != c.partitions {
			t.Errorf("%s: got %+v", c.name, *got)
		}
	}
}
