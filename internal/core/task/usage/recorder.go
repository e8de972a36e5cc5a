// Package usage records the processor time, memory and GPUs that each job's programs use on this node.
//
// A [Recorder] samples the subprocesses that run programs, and has a goroutine only while any run. It keeps
// a [Series] for each recent job, in memory only. It measures nothing on a system without /proc.
//
// Concurrency: a Recorder and its watches are safe for concurrent use, and a Series is not.
package usage

import (
	"context"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// Interval is the time between two samples.
	Interval = 2 * time.Second
	// gpuInterval is the time between two queries for the GPUs' load, each of which starts a program.
	gpuInterval = 10 * time.Second
	// MaxJobs limits the jobs whose series a node keeps. Together they take at most a few megabytes.
	MaxJobs = 256
)

// Program describes a program of a job.
type Program struct {
	Job  protocol.CID
	GPUs []string // the IDs of the devices that it has reserved
	// Module means that it runs inside its subprocess. A command runs in the descendants of that process.
	Module bool
}

// Recorder records the use of jobs. A nil Recorder records nothing.
type Recorder struct {
	group    *lifetime.Group
	readTree func(pid int) (tree, bool) // is never called with mu held, because it takes long
	readGPUs func(context.Context) map[string]gpu.Load

	mu       sync.Mutex
	hosts    map[int]*host // by process ID
	jobs     *simplelru.LRU[protocol.CID, *record]
	sampling bool // a goroutine samples the hosts
}

// record is what has been measured of one job.
type record struct {
	series Series
	gpus   bool
}

// host is a subprocess that has run a program since the last sample. A subprocess runs many short programs in a
// row, and they cost no measurement as long as they belong to the same job.
type host struct {
	Program
	watch *Watch        // nil once the program has ended
	at    time.Time     // until when its use has been recorded
	cpu   time.Duration // what it had used by then
}

// NewRecorder returns a Recorder that samples in group, or nil if this system does not describe its processes.
func NewRecorder(group *lifetime.Group) *Recorder {
	if _, err := proc.Read(os.Getpid()); err != nil {
		return nil
	}
	jobs, _ := simplelru.NewLRU[protocol.CID, *record](MaxJobs, nil) // fails only for a size below one
	return &Recorder{group: group, readTree: readTree, readGPUs: gpu.Loads, hosts: map[int]*host{}, jobs: jobs}
}

// Watch is the measurement of one run of a program.
type Watch struct {
	r       *Recorder
	program Program
	pid     int // of its subprocess; guarded by r.mu
}

// Watch prepares to measure a program. The caller must call End.
func (r *Recorder) Watch(p Program) *Watch { return &Watch{r: r, program: p} }

// Begin says that the program has started in a subprocess.
func (w *Watch) Begin(pid int) {
	r := w.r
	if r == nil || r.continues(w, pid) {
		return
	}
	t, alive := r.readTree(pid)
	if !alive {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if earlier := r.hosts[pid]; earlier != nil {
		earlier.watch = nil
		r.charge(earlier, t, now)
	}
	r.hosts[pid] = &host{at: now, cpu: t.of(w.program).cpu}
	r.assign(w, pid)
	r.recordOf(w.program.Job).series.resume(now)
	if !r.sampling {
		r.sampling = true
		r.group.Run(r.run)
	}
}

// continues assigns a subprocess to a program if its previous one was measured in the same way, and reports that.
func (r *Recorder) continues(w *Watch, pid int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.hosts[pid]
	if h == nil || h.Job != w.program.Job || h.Module != w.program.Module {
		return false
	}
	r.assign(w, pid)
	return true
}

// End says that the program has ended.
func (w *Watch) End() {
	if w.r == nil {
		return
	}
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	w.release()
}

// release marks the program's host as idle, unless another program has it by now. The caller must hold r.mu.
func (w *Watch) release() {
	if h := w.r.hosts[w.pid]; h != nil && h.watch == w {
		h.watch = nil
	}
}

// assign makes a program that of a host. The caller must hold r.mu.
func (r *Recorder) assign(w *Watch, pid int) {
	w.release() // the program may have lost an earlier subprocess
	w.pid = pid
	r.hosts[pid].Program = w.program
	r.hosts[pid].watch = w
}

// recordOf returns a job's record, which may be new. The caller must hold r.mu.
func (r *Recorder) recordOf(job protocol.CID) *record {
	rec, known := r.jobs.Get(job)
	if !known {
		rec = &record{}
		r.jobs.Add(job, rec)
	}
	return rec
}

// charge records what a host has used until now. The caller must hold r.mu.
func (r *Recorder) charge(h *host, measured tree, now time.Time) {
	t := measured.of(h.Program)
	elapsed := now.Sub(h.at)
	if elapsed <= 0 {
		return
	}
	// The total can step back and forth, because processes exit during a scan.
	use := api.UsagePoint{CPU: min(max(0, (t.cpu-h.cpu).Seconds()/elapsed.Seconds()), float64(runtime.NumCPU()))}
	if h.watch != nil {
		use.Memory = float64(t.memory)
	}
	r.recordOf(h.Job).series.Add(h.at, now, use)
	h.at = now
	h.cpu = t.cpu
}

// run samples until no program runs.
func (r *Recorder) run(ctx context.Context) {
	var loads map[string]gpu.Load
	var loaded time.Time
	for lifetime.Sleep(ctx, Interval) {
		if time.Since(loaded) >= gpuInterval && r.usesGPUs() {
			loads = r.readGPUs(ctx)
			loaded = time.Now()
		}
		if !r.sample(loads) {
			return
		}
	}
}

func (r *Recorder) usesGPUs() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.hosts {
		if len(h.GPUs) > 0 {
			return true
		}
	}
	return false
}

// sample charges all hosts, and forgets the idle ones. It reports whether any remain.
func (r *Recorder) sample(loads map[string]gpu.Load) bool {
	r.mu.Lock()
	hosts := maps.Clone(r.hosts)
	r.mu.Unlock()
	now := time.Now()
	trees := map[int]tree{}
	for pid := range hosts {
		if t, alive := r.readTree(pid); alive {
			trees[pid] = t
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	charged := map[protocol.CID][]string{} // several programs of a job may share a device
	for pid, h := range hosts {
		if r.hosts[pid] != h { // Begin has charged and replaced it meanwhile
			continue
		}
		since := h.at
		t, alive := trees[pid]
		if alive {
			r.charge(h, t, now)
		}
		if !alive || h.watch == nil {
			delete(r.hosts, pid)
			continue
		}
		for _, id := range h.GPUs {
			load, known := loads[id]
			if !known || slices.Contains(charged[h.Job], id) {
				continue
			}
			charged[h.Job] = append(charged[h.Job], id)
			rec := r.recordOf(h.Job)
			rec.gpus = true
			rec.series.Add(since, now, api.UsagePoint{GPU: load.Busy, GPUMemory: float64(load.Memory)})
		}
	}
	r.sampling = len(r.hosts) > 0
	return r.sampling
}

// History returns what has been measured of a job, if any of its programs has run here.
func (r *Recorder) History(job protocol.CID) (history History, known bool) {
	if r == nil {
		return History{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, known := r.jobs.Peek(job)
	if !known {
		return History{}, false
	}
	history = History{UsageSeries: rec.series.Means(), GPUs: rec.gpus}
	for _, h := range r.hosts {
		// A program that has not been sampled yet says nothing about the time since the series' end.
		if h.Job == job && !h.at.After(history.End) {
			history.Running = true
		}
	}
	return history, true
}
