package assign

import (
	"maps"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// result holds the measurements of one trial. Times are in seconds.
type result struct {
	Case     string           `json:"case"`
	Run      int              `json:"run"`
	Tasks    int              `json:"tasks"`
	Right    bool             `json:"right"`
	Problem  string           `json:"problem,omitempty"`
	Submit   float64          `json:"submit"`   // until the last job was committed
	Makespan float64          `json:"makespan"` // from the first submission until the last job was final
	Waited   float64          `json:"waited"`   // the makespan as a waiting client observes it
	Bound    float64          `json:"bound"`
	Turns    []float64        `json:"turns"`    // turnaround of each job, from its submission to its end
	Extra    int              `json:"extra"`    // runs beyond one per task
	Fewest   int              `json:"fewest"`   // tasks run by the least busy node
	Most     int              `json:"most"`     // tasks run by the busiest node
	CPU      float64          `json:"cpu"`      // CPU time of all nodes, including spinning tasks
	Messages map[string]int64 `json:"messages"` // sent by all nodes, by kind
}

// job is a batch in a trial.
type job struct {
	*squares.Job
	id        protocol.CID
	submitted time.Time
	end       node.JobStatus
}

// runTrial runs the jobs of an experiment and checks their results.
func runTrial(t *suite.Trial, o options, e experiment) {
	r := &result{Case: e.name, Run: t.Run, Bound: e.bound().Seconds(), Turns: make([]float64, len(e.jobs))}
	t.Detail = r
	cfg := e.mesh.config(cluster.Sleep)
	if t.Bin != "" {
		cfg = cluster.Config{Nodes: e.mesh.nodes}
	} else if o.spin {
		cfg = e.mesh.config(spin)
	}
	mesh := t.Shared(e.mesh, cfg)
	var jobs []*job
	for _, b := range e.jobs {
		jobs, r.Tasks = append(jobs, newJob(t, b)), r.Tasks+len(b.lengths)
	}
	t.Timeout(o.limit)
	sentBefore, cpuBefore := counters(t, mesh)
	began := time.Now()
	var waiters sync.WaitGroup
	defer waiters.Wait()
	for _, j := range jobs {
		var err error
		j.submitted = time.Now()
		j.id, err = mesh.Founder().Submit(t.Context(), j.Spec, nil)
		t.Must(err)
		waiters.Go(func() {
			j.end, err = cluster.AwaitFinal(t.Context(), mesh.Founder(), j.id, nil)
			t.Error(err)
		})
	}
	r.Submit = time.Since(began).Seconds()
	waiters.Wait()
	r.Waited = time.Since(began).Seconds()
	sent, cpu := counters(t, mesh)
	r.Messages = since(sentBefore, sent)
	r.CPU = cpu - cpuBefore
	r.summarize(began, jobs, e.mesh.nodes)
	r.record(t, e)
	for _, j := range jobs {
		t.Must(j.Verify(t.Context(), mesh.Founder(), j.id))
	}
}

// newJob writes the input of a batch. Each run uses different numbers, so that no node has the input
// or a result already.
func newJob(t *suite.Trial, b batch) *job {
	const firstRun = 100 // so that all runs have numbers of similar length
	input := squares.Input{Lengths: b.lengths, Line: b.line, First: (firstRun + t.Warmup + t.Run) * len(b.lengths)}
	j, err := squares.New(filepath.Join(t.Dir, b.name), input, "")
	t.Must(err)
	j.Spec.Policy, j.Spec.Require = b.policy, b.require
	if t.Bin != "" { // every binary has this operation
		j.Spec.Map = flow.Op("cat", nil)
		j.Want = j.Input
	}
	return &job{Job: j}
}

// counters returns the messages by kind and the CPU seconds of all nodes since they started.
func counters(t *suite.Trial, mesh *cluster.Cluster) (map[string]int64, float64) {
	statuses, err := mesh.Statuses(t.Context())
	t.Must(err)
	sent := map[string]int64{}
	for _, st := range statuses {
		for kind, n := range st.Sent {
			sent[kind] += n
		}
	}
	return sent, mesh.CPUSeconds()
}

// since reduces now to the counters that grew, and by how much.
func since(before, now map[string]int64) map[string]int64 {
	for kind := range now {
		if now[kind] -= before[kind]; now[kind] <= 0 {
			delete(now, kind)
		}
	}
	return now
}

// summarize copies figures from the jobs' final statuses. Their timestamps come from this machine's
// clock, so they are more precise than the time at which Wait returns.
func (r *result) summarize(began time.Time, jobs []*job, nodes int) {
	did := map[peer.ID]int{}
	for i, j := range jobs {
		if finished := j.end.Finished; finished != nil {
			r.Makespan = max(r.Makespan, finished.Sub(began).Seconds())
			r.Turns[i] = finished.Sub(j.submitted).Seconds()
		}
		r.Extra += j.end.Executions - j.end.Total
		for id, n := range j.end.Workers {
			did[id] += n
			r.Most = max(r.Most, did[id])
		}
	}
	if len(did) >= nodes {
		r.Fewest = slices.Min(slices.Collect(maps.Values(did)))
	}
}

// record adds the figures of the table. A case of several jobs has a row for each job's turnaround,
// and a case with a target for its messages has a row for each kind.
func (r *result) record(t *suite.Trial, e experiment) {
	ratio, tasks, messages := math.NaN(), float64(r.Tasks), int64(0)
	if r.Bound > 0 {
		ratio = r.Makespan / r.Bound
	}
	for _, n := range r.Messages {
		messages += n
	}
	t.Add("makespan", "s", r.Makespan)
	t.Add("submit", "s", r.Submit)
	t.Add("bound", "s", r.Bound)
	t.Add("ratio", "", ratio).Limit(e.ratio)
	t.Add("waited", "s", r.Waited)
	t.Count("fewest", r.Fewest)
	t.Count("most", r.Most)
	t.Count("extra", r.Extra)
	t.Add("messages", "", float64(messages)/tasks).Limit(e.messages)
	t.Add("cpu", "ms", 1000*r.CPU/tasks)
	if len(e.jobs) > 1 {
		for i, b := range e.jobs {
			t.AddOf(b.name, "makespan", "s", r.Turns[i])
		}
	}
	if e.messages > 0 {
		for _, kind := range slices.Sorted(maps.Keys(r.Messages)) {
			t.AddOf(kind, "messages", "", float64(r.Messages[kind])/tasks)
		}
	}
}
