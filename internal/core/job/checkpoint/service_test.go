package checkpoint

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// fixture is a mesh with one job of a script that wants two copies.
type fixture struct {
	*clustertest.Mesh
	t        *testing.T
	services map[int]*Service
	work     task.Work
	ended    atomic.Bool
	failed   atomic.Bool // the job failed so long ago that a retry has one minute left
	removed  atomic.Bool
	state    atomic.Pointer[protocol.JobState] // if set, the job's state; no task has succeeded
	ranked   []int                             // the members, in the job's rank order
}

func newFixture(t *testing.T, members int) *fixture {
	f := &fixture{t: t, services: map[int]*Service{}}
	began := time.Now()
	runs := func(context.Context, protocol.JobState) []protocol.TaskRun {
		if f.failed.Load() || f.state.Load() != nil {
			return nil
		}
		return []protocol.TaskRun{{Counts: true}}
	}
	jobState := func(context.Context, protocol.CID) (protocol.JobState, error) {
		if st := f.state.Load(); st != nil {
			return *st, nil
		}
		if f.removed.Load() {
			return protocol.JobState{State: protocol.StateFailed, Finished: began, Removal: &protocol.Signed{}}, nil
		} else if f.failed.Load() {
			return protocol.JobState{State: protocol.StateFailed, Wanted: 2, Finished: began.Add(time.Minute - keepForRetry)}, nil
		} else if f.ended.Load() {
			return protocol.JobState{State: protocol.StateFinal, Parts: 1, Finished: began}, nil
		}
		return protocol.JobState{State: protocol.StateRunning, Wanted: 2}, nil
	}
	fromOne := func(ctx context.Context, job protocol.CID) *protocol.JobState {
		st, _ := jobState(ctx, job)
		return &st
	}
	f.Mesh = clustertest.New(t, clustertest.Config{Members: members, Setup: func(m *clustertest.Member) {
		store, replicas := jobtest.Storage(t, m)
		s, err := New(Config{
			Cluster: m.Cluster, Store: store, Replicas: replicas, JobState: jobState, StateFromOne: fromOne, Runs: runs,
			Logger: m.Logger, Scratch: t.TempDir(),
		})
		jobtest.Must(t, err)
		f.services[m.Index] = s
		m.Run(s.Run)
	}})
	m := jobtest.Manifest(1)
	m.Policy.Script, m.Copies = true, 2
	doc, err := protocol.SignManifest(*m, f.Member(0).Cluster.Key())
	jobtest.Must(t, err)
	f.work = task.Work{Job: protocol.JobID(doc), Manifest: m}
	jobtest.Must(t, f.services[0].cfg.Store.Put(t.Context(), f.work.Job, doc))
	for _, id := range f.services[0].witnesses(f.work.Job, "", 2) {
		for i := range members {
			if f.ID(i) == id {
				f.ranked = append(f.ranked, i)
			}
		}
	}
	return f
}

// script is a run of the job's script, which the test plays. It returns the file "rows".
type script struct {
	*saver
	t        *testing.T
	dir      string
	warnings []string
}

// start restores the script's directory on a member.
func (f *fixture) start(member int) (*script, error) {
	top := f.t.TempDir()
	source, err := workspace.NewSource(top + "/source")
	jobtest.Must(f.t, err)
	f.work.Run++
	v, err := f.services[member].Restore(f.t.Context(), f.work, source, func(text string) { f.t.Log(text) })
	if err != nil {
		return nil, err
	}
	f.t.Cleanup(v.Close)
	jobtest.Must(f.t, source.Save())
	source, err = workspace.ReadSource(top+"/source", ".")
	jobtest.Must(f.t, err)
	var dir workspace.Dir
	jobtest.Must(f.t, dir.Open(top+"/task", ""))
	_, err = dir.Restore(append(source.Files, workspace.File{Name: shellcmd.CheckpointDir, Folder: true}))
	jobtest.Must(f.t, err)
	s := &script{v.(*saver), f.t, dir.Path(), source.Warnings}
	done, cancel := context.WithCancel(f.t.Context())
	cancel()
	v.Watch(done, workspace.ScriptStart{Dir: s.dir, Returns: []shellcmd.Return{{Base: "rows"}}}) // only opens the directory
	return s, nil
}

func (s *script) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, name))
	return string(text)
}

func (s *script) checkpoint(text string) {
	path := filepath.Join(s.dir, shellcmd.CheckpointPath)
	jobtest.Must(s.t, errors.Join(os.WriteFile(path+".tmp", []byte(text), 0o600), os.Rename(path+".tmp", path)))
}

// exit lets the script fail by itself.
func (s *script) exit() { s.Finish(s.t.Context(), false, workspace.ScriptExit{Intact: true}) }

// run starts the script on a member. It returns the restored state, and saves the next ones.
func (f *fixture) run(member int, next ...string) (restored string, err error) {
	s, err := f.start(member)
	if err != nil {
		return "", err
	}
	restored = s.read(shellcmd.CheckpointPath)
	for _, text := range next {
		s.checkpoint(text)
		s.exit()
	}
	return restored, nil
}

func (f *fixture) wantRun(member int, want string, next ...string) {
	f.t.Helper()
	if got, err := f.run(member, next...); err != nil || got != want {
		f.t.Fatalf("member %d restored %q, %v; want %q", member, got, err, want)
	}
}

func (f *fixture) leases(member int) (n int) {
	jobtest.Must(f.t, f.services[member].cfg.Store.Leases(func(storage.Lease) error { n++; return nil }))
	return n
}

// await waits for a condition, in virtual time.
func (f *fixture) await(what string, done func() bool) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*recheckEvery)
	defer cancel()
	if !lifetime.Poll(ctx, 100*time.Millisecond, done) {
		f.t.Fatalf("timed out waiting until %s", what)
	}
}

func TestNewestIsRestored(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4)
		f.wantRun(f.ranked[3], "", "one", "two")
		f.Kill(f.ranked[3])
		f.wantRun(f.ranked[2], "two", "three")
		f.Restart(f.ranked[3]) // it still has "two"
		f.wantRun(f.ranked[3], "three")
	})
}

func TestUnreachableIsNotIgnored(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4)
		f.wantRun(f.ranked[0], "", "one")
		f.Kill(f.ranked[0])
		f.Kill(f.ranked[1])
		var failed *task.Failed
		if got, err := f.run(f.ranked[2]); !errors.As(err, &failed) || failed.Kind != protocol.FailInput {
			t.Fatalf("without a copy, the script got %q, %v", got, err)
		}
		f.Restart(f.ranked[1])
		f.wantRun(f.ranked[2], "one")
	})
}

func TestCopiesAreReplaced(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4)
		f.wantRun(f.ranked[0], "", "one")
		for _, member := range f.ranked[:3] {
			f.Kill(member)
			time.Sleep(2 * maintainEvery)
		}
		f.wantRun(f.ranked[3], "one")
	})
}

func TestOnlyNeededCheckpointsAreLeased(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.wantRun(0, "", "one", "two", "three")
		if a, b := f.leases(0), f.leases(1); a != 1 || b != 1 {
			t.Errorf("while the job runs, the members have %d and %d leases", a, b)
		}
		f.Restart(1)
		f.ended.Store(true)
		time.Sleep(2 * maintainEvery)
		if a, b := f.leases(0), f.leases(1); a+b != 0 {
			t.Errorf("after its end, the members have %d and %d leases", a, b)
		}
	})
}

func TestFailedTaskKeepsItsCheckpointForARetry(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.wantRun(0, "", "one")
		f.failed.Store(true)
		time.Sleep(2 * maintainEvery)
		root, release, err := f.services[1].Fetch(t.Context(), f.work.Job, f.work.Manifest, f.work.Task)
		jobtest.Must(t, err)
		defer release()
		time.Sleep(time.Minute)
		if a, b := f.leases(0), f.leases(1); a+b != 0 {
			t.Errorf("after the time for a retry, the members have %d and %d leases", a, b)
		}

		f.failed.Store(false)
		f.work.Manifest.Retry = &protocol.Retry{Checkpoints: map[int]protocol.CID{0: root}}
		f.wantRun(0, "one", "two")
		f.wantRun(1, "two")
	})
}

func TestRemovedJobKeepsNoCheckpoint(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.wantRun(0, "", "one")
		f.failed.Store(true)
		time.Sleep(2 * maintainEvery)
		f.removed.Store(true)
		time.Sleep(recheckEvery + maintainEvery) // less than the time for a retry
		if a, b := f.leases(0), f.leases(1); a+b != 0 {
			t.Errorf("the members have %d and %d leases", a, b)
		}
	})
}

func TestEndThatMayBecomeVoidKeepsEverything(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		first, third := f.services[f.ranked[0]], f.services[f.ranked[2]]
		f.wantRun(f.ranked[0], "", "one")
		files, err := first.cfg.Store.Add(t.Context(), protocol.CodecRaw, []byte("inherited"))
		jobtest.Must(t, err)
		inherited := record{Job: f.work.Job, Task: protocol.Key{Stage: 1}, Version: 1, Root: files}
		jobtest.Must(t, first.records.put(inherited, f.work.Manifest.KeepUntil, delivery{}))
		var u upkeep
		round := func(st protocol.JobState, wantLeases int) {
			t.Helper()
			f.state.Store(&st)
			for range 2 {
				u.asked = time.Time{}
				jobtest.Must(t, first.maintain(t.Context(), f.work.Job, f.work.Manifest.KeepUntil, &u))
			}
			if got := f.leases(f.ranked[0]); got != wantLeases {
				t.Fatalf("a job that is %s in epoch %d has %d leases; want %d", st.State, st.Epoch, got, wantLeases)
			}
		}

		longAgo := time.Now().Add(-2 * keepForRetry)
		round(protocol.JobState{State: protocol.StateFailed, Wanted: 2, Finished: longAgo, Voidable: true}, 2)
		f.Kill(f.ranked[1])
		f.await("the lost copy is replaced", func() bool {
			return slices.ContainsFunc(first.records.of(f.work.Job), func(r record) bool {
				complete, _ := third.cfg.Store.Complete(t.Context(), r.Root)
				return complete && r.Task == f.work.Task
			})
		})

		round(protocol.JobState{State: protocol.StateRunning, Wanted: 2, Epoch: 1}, 2)
		if u.settled {
			t.Error("the reopened job is still settled")
		}
		ended := protocol.JobState{State: protocol.StateFailed, Wanted: 2, Epoch: 1, Finished: time.Now(), Voidable: true}
		ended.RunUntil = time.Now().Add(-time.Minute)
		round(ended, 1)
		ended.Finished = longAgo
		round(ended, 0)
	})
}
