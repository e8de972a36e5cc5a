//go:build e2e

package testnet_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// These tests check that a worker's order holds although it sees only the first job of each queue.

// parkingCounter is a log that only counts how often a job was parked.
type parkingCounter struct{ atomic.Int64 }

func (c *parkingCounter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`msg="job parked"`)) {
		c.Add(1)
	}
	return len(line), nil
}

// windowMesh is a mesh whose nodes load one job of each queue.
type windowMesh struct {
	*testnet.Net
	*virtualShell
	t *testing.T
}

// withWindowOfOne simulates a windowMesh. It fails the test unless some job is parked.
func withWindowOfOne(t *testing.T, cfg testnet.Config, f func(t *testing.T, m windowMesh)) {
	t.Helper()
	shell, parked := &virtualShell{}, &parkingCounter{}
	logger := slog.New(slog.NewTextHandler(parked, &slog.HandlerOptions{Level: slog.LevelDebug}))
	cfg.Logger = func(int) *slog.Logger { return logger }
	tuning.Of(&cfg).Window = 1
	simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
		f(t, windowMesh{net, shell, t})
		if parked.Load() == 0 {
			t.Error("no job was parked")
		}
	})
}

// submit submits equal jobs at a node, one after the other.
func (m windowMesh) submit(at, count int, spec node.JobSpec) (jobs []protocol.CID) {
	m.t.Helper()
	for range count {
		jobs = append(jobs, mustSubmit(m.t, m.t.Context(), m.Node(at), spec))
		time.Sleep(50 * time.Millisecond)
	}
	return jobs
}

// script returns a script that takes some cores for some time.
func (m windowMesh) script(name string, cores int, takes time.Duration) node.JobSpec {
	spec := scriptJob(m.t, shellCommand(name, takes))
	spec.Require.Cores = cores
	return spec
}

// oneWorker returns a mesh of three coordinators, of which only the first runs tasks.
func oneWorker(slots int) testnet.Config {
	roles := []string{protocol.RoleSubmit, protocol.RoleStore}
	return testnet.Config{Nodes: 3, Slots: slots, Roles: map[int][]string{1: roles, 2: roles}}
}

// TestParkedJobsNeedNoTakeoverInACalmMesh checks the whole of a queue. Its first jobs meet a node that has been idle
// since the members last changed, and at its end the leaders run out of parked jobs one after the other.
func TestParkedJobsNeedNoTakeoverInACalmMesh(t *testing.T) {
	t.Parallel()
	const rounds, each = 3, 9
	withWindowOfOne(t, oneWorker(1), func(t *testing.T, m windowMesh) {
		time.Sleep(20 * time.Second)
		for round := range rounds {
			name := func(i int) string { return fmt.Sprintf("job-%d-%d", round, i) }
			for i := range each {
				m.submit(0, 1, m.script(name(i), 1, 2*time.Second))
			}
			time.Sleep(40 * time.Second)

			for i := 1; i < each; i++ {
				before, run := m.awaitRuns(t, name(i-1), 1)[0], m.awaitRuns(t, name(i), 1)[0]
				if gap := run.began.Sub(before.ended); gap < 0 || gap > time.Second {
					t.Errorf("%s does not follow %s", run, before)
				}
			}
		}
	})
}

func TestParkedJobsKeepTheirReservations(t *testing.T) {
	t.Parallel()
	const wide, narrow = 6, 8
	withWindowOfOne(t, oneWorker(2), func(t *testing.T, m windowMesh) {
		m.submit(0, 1, m.script("first", 1, 20*time.Second))
		m.submit(0, 1, m.script("first", 1, 40*time.Second))
		m.awaitRuns(t, "first", 2)
		m.submit(0, wide, m.script("wide", 2, 10*time.Second))
		m.submit(0, narrow, m.script("narrow", 1, 30*time.Second))

		lastWide := m.awaitRuns(t, "wide", wide)[wide-1]
		if first := m.awaitRuns(t, "narrow", narrow)[0]; first.began.Before(lastWide.began) {
			t.Errorf("%s has overtaken %s", first, lastWide)
		}
	})
}

func TestParkedJobsAreBackfilled(t *testing.T) {
	t.Parallel()
	const each = 6
	withWindowOfOne(t, oneWorker(2), func(t *testing.T, m windowMesh) {
		limited := func(name string, takes time.Duration) node.JobSpec {
			spec := m.script(name, 1, takes)
			spec.Policy.TimeLimit = takes + time.Second
			return spec
		}
		m.submit(0, 1, limited("first", 2*time.Minute))
		m.awaitRuns(t, "first", 1)
		m.submit(0, each, m.script("wide", 2, time.Second))
		m.submit(0, each, limited("long", 3*time.Minute))
		m.submit(0, each, limited("short", 5*time.Second))

		time.Sleep(time.Minute)
		if short, long := len(m.runs("short")), len(m.runs("long")); short != each || long > 0 {
			t.Errorf("%d short and %d long scripts have used the reserved slot, want %d and 0", short, long, each)
		}
		wide := m.awaitRuns(t, "wide", 1)[0]
		if delay := wide.began.Sub(m.runs("first")[0].ended); delay > time.Second {
			t.Errorf("the wide script has started %s after the node was free", delay)
		}
	})
}

func TestParkedJobsPreemptAndGiveWay(t *testing.T) {
	t.Parallel()
	const slots, each = 2, 6
	withWindowOfOne(t, oneWorker(slots), func(t *testing.T, m windowMesh) {
		sweep := m.script("sweep", 1, time.Minute)
		sweep.Policy.Preemptible = true
		jobs := m.submit(1, each, sweep)
		m.awaitRuns(t, "sweep", slots)
		time.Sleep(5 * time.Second)

		submitted := time.Now()
		jobs = append(jobs, m.submit(2, each, m.script("plain", 1, 10*time.Second))...)
		for i, r := range m.awaitRuns(t, "plain", each) {
			rounds := time.Duration(i / slots)
			if waited := r.began.Sub(submitted); waited > rounds*12*time.Second+3*time.Second {
				t.Errorf("plain script %d has waited for %s", i, waited)
			}
		}

		for _, job := range jobs {
			if st := awaitEnd(t, m.Node(0), job); st.State != protocol.StateFinal || st.CommandsFailed > 0 {
				t.Errorf("job %q is %s, with %d failed commands: %s", st.Name, st.State, st.CommandsFailed, st.Error)
			}
		}
		finished := 0
		for _, r := range m.runs("sweep") {
			if !r.stopped {
				finished++
			}
		}
		if finished != each {
			t.Errorf("%d preemptible runs have finished, want %d", finished, each)
		}
	})
}

// TestParkedJobsGetDominantShares lets two users wait for GPUs. The first has the older jobs, and the second's take more
// cores, but each must get half of the runs.
func TestParkedJobsGetDominantShares(t *testing.T) {
	t.Parallel()
	const gpus, each = 4, 30
	for kind, newJob := range map[string]func(*testing.T, ...string) node.JobSpec{"scripts": scriptJob, "commands": commandsJob} {
		t.Run(kind, func(t *testing.T) {
			cfg := oneWorker(4 * gpus)
			cfg.GPUs = map[int][]protocol.GPU{}
			for i := range gpus {
				cfg.GPUs[0] = append(cfg.GPUs[0], protocol.GPU{ID: fmt.Sprint(i)})
			}
			withWindowOfOne(t, cfg, func(t *testing.T, m windowMesh) {
				for i, name := range []string{"narrow", "wide"} {
					spec := newJob(t, shellCommand(name, 10*time.Second))
					spec.Require = protocol.Require{Cores: 1 + 3*i, MilliGPUs: protocol.WholeGPU}
					m.submit(1+i, each, spec)
				}

				narrow, wide := -len(m.runs("narrow")), -len(m.runs("wide"))
				time.Sleep(100 * time.Second)
				narrow += len(m.runs("narrow"))
				wide += len(m.runs("wide"))
				share := float64(wide) / float64(narrow+wide)
				if narrow+wide < 9*gpus || math.Abs(share-0.5) > 0.06 {
					t.Errorf("%d narrow and %d wide jobs have started, want about %d of each", narrow, wide, 5*gpus)
				}
			})
		})
	}
}
