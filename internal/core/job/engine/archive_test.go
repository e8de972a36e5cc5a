package engine

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// endJobs commits and cancels new jobs that are like another, and waits until they may be evicted.
func (n *testNode) endJobs(t *testing.T, like protocol.CID, count int) {
	t.Helper()
	for range count {
		doc := n.cloneManifest(t, like, 0)
		q := &protocol.Commit{Manifest: doc}
		for _, kind := range []protocol.FactKind{protocol.Committed, protocol.Cancelled} {
			q.Facts = append(q.Facts, jobtest.Fact(t, n.Cluster.Key(), protocol.Fact{Job: protocol.JobID(doc), Kind: kind, Copies: 1}))
		}
		time.Sleep(time.Millisecond) // so that it is newer than all others
		must(t, n.committer.acceptCommit(t.Context(), n.id, q))
	}
	time.Sleep(evictAfter + 2*idleTickEvery)
}

// evict pushes an ended job out of the loop with newer ones.
func (n *testNode) evict(t *testing.T, job protocol.CID) {
	t.Helper()
	n.endJobs(t, job, maxEndedJobs)
	if archived := n.catalog.Summary(job) != nil; !archived || n.manifest(job) != nil {
		t.Fatalf("the job was not evicted: archived=%v", archived)
	}
}

// loaded returns the number of jobs in the loop.
func (n *testNode) loaded(t *testing.T) (jobs int) {
	t.Helper()
	manifests := 0
	n.inLoop(t, func(_ time.Time, l *loop) {
		jobs = len(l.jobs)
		for range l.manifests.Range {
			manifests++
		}
	})
	if manifests != jobs {
		t.Errorf("the loop has %d jobs but %d manifests", jobs, manifests)
	}
	return jobs
}

func TestLoopKeepsFewEndedJobs(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		open, total := n.hangingJob(t), 1
		for range 3 {
			n.endJobs(t, open, maxEndedJobs+10)
			total += maxEndedJobs + 10
			page, more := n.List(t.Context(), &protocol.JobList{Limit: total})
			listed := len(page) + more
			if listed != total || len(page) != total || page[total-1].Job != open {
				t.Errorf("listed %d of %d jobs, want all %d with the oldest last", len(page), listed, total)
			}
			if got := n.loaded(t); got != maxEndedJobs+1 || n.manifest(open) == nil {
				t.Errorf("the loop has %d of %d jobs, want %d ended ones and the open one", got, total, maxEndedJobs)
			}
		}
	})
}

// answers is what a user can learn about a job.
type answers struct {
	status, listed api.JobStatus
	result         string
	logs           []api.LogEntry
	history        []api.StoryEvent
}

// query queries a job. Loaded reports whether the job was in the loop before the queries that need
// its details.
func (n *testNode) query(t *testing.T, job protocol.CID) (a answers, loaded bool) {
	t.Helper()
	ctx := t.Context()
	var err error
	a.status, err = n.jobs.Status(ctx, job)
	must(t, err)
	all, err := n.jobs.List(ctx, jobquery.Query{})
	must(t, err)
	if i := slices.IndexFunc(all.Jobs, func(st api.JobStatus) bool { return st.Job == job }); i >= 0 {
		a.listed = all.Jobs[i]
	}
	var result bytes.Buffer
	_, err = n.jobs.Result(ctx, job, &result)
	must(t, err)
	a.result, loaded = result.String(), n.manifest(job) != nil
	must(t, n.jobs.Logs(ctx, job, func(e api.LogEntry) error { a.logs = append(a.logs, e); return nil }))
	explanation, err := n.jobs.Explain(ctx, job, nil)
	must(t, err)
	a.history = explanation.Events
	return a, loaded
}

func TestArchivedJobAnswersQueries(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		want, _ := n.query(t, job)
		if want.result != "SOME WORDS\n" || want.listed.Job != job || len(want.logs) != 2 || want.logs[0].Log != "read 11 bytes\n" || len(want.history) == 0 {
			t.Fatalf("got %s", asJSON(t, want))
		}
		check := func(when string) {
			t.Helper()
			got, loaded := n.query(t, job)
			if loaded {
				t.Errorf("%s: a status, list or result loaded the job", when)
			}
			if got, want := asJSON(t, got), asJSON(t, want); got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", when, got, want)
			}
		}
		n.evict(t, job)
		check("after an eviction")
		n.evict(t, job)
		check("after a second eviction")
		n = n.restart(t)
		check("after a restart")
	})
}

func asJSON(t *testing.T, a answers) string {
	t.Helper()
	text, err := json.Marshal([]any{a.status, a.listed, a.result, a.logs, a.history})
	must(t, err)
	return string(text)
}

func TestOfferForArchivedJobIsAnsweredWithItsEnd(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		n.evict(t, job)
		p := n.addPeer(protocol.RoleWork)
		p.send(t, &protocol.Offer{Job: job, Tasks: 1})
		p.awaitFact(t, job, protocol.Final)
	})
}

func TestRestartLoadsOnlyOpenJobs(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		final, open := n.finalJob(t), n.hangingJob(t)
		n.endJobs(t, final, 3)
		n = n.restart(t)
		time.Sleep(2 * firstSweep)
		if got := n.loaded(t); got != 1 || n.manifest(open) == nil {
			t.Errorf("the loop has %d jobs, want only the open one", got)
		}
		if _, total := n.List(t.Context(), &protocol.JobList{}); total != 5 {
			t.Errorf("the node knows %d jobs, want 5", total)
		}
		if g, ok := n.repair.groups.Load(final); !ok || g.(scheduler.RepairGroup).Want != protocol.DefaultCopies {
			t.Errorf("repair tracks the archived job as %+v", g)
		}
		if roots := n.Results(t.Context()); !slices.Equal(roots, []protocol.CID{n.State(t.Context(), final).Root}) || !n.HasEnded(t.Context(), final) {
			t.Errorf("got the results %v", roots)
		}
		if got := n.loaded(t); got != 1 {
			t.Errorf("reading summaries loaded %d jobs", got-1)
		}
	})
}

// Earlier releases wrote no summaries, and a crash may come before one is written.
func TestMissingSummaryIsRebuilt(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		n = n.restart(t)
		want := n.Summary(t.Context(), job)
		must(t, n.catalog.Retract(job, want.KeepUntil))
		n = n.restart(t).restart(t)
		if got := n.catalog.Summary(job); got == nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}

func TestLateRecordInvalidatesSummary(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		must(t, n.jobs.Cancel(t.Context(), job))
		n.evict(t, job)
		history := n.catalog.History(job)
		p := n.addPeer(protocol.RoleWork)
		late := p.done(t, job, protocol.Key{})
		p.send(t, late)
		await(t, "the receipt", func() bool { return n.State(t.Context(), job).Executions == 1 })
		if s := n.catalog.Summary(job); s != nil {
			t.Errorf("the archive still has the summary %+v", s)
		}
		n.evict(t, job)
		if s := n.catalog.Summary(job); s.State.Executions != 1 || s.End != protocol.Cancelled {
			t.Errorf("the new summary is %+v", s)
		}
		if got := n.catalog.History(job); len(history) == 0 || len(got) < len(history) || !reflect.DeepEqual(got[:len(history)], history) {
			t.Errorf("the history changed from %+v to %+v", history, got)
		}

		p.send(t, late)
		if n.loaded(t); n.manifest(job) == nil || n.catalog.Summary(job) == nil {
			t.Error("a duplicate record was ignored or invalidated the summary")
		}
	})
}

// A new coordinator gets the ledger of a job that the old one has archived.
func TestArchivedLedgerReachesNewCoordinator(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := startMesh(t, 2)
		mesh.Kill(1)
		job := mesh.nodes[0].finalJob(t)
		n, other := mesh.nodes[0].restart(t), mesh.nodes[1].restart(t)
		n.SyncLedger(t.Context(), job)
		await(t, "the ledger", func() bool { return other.HasEnded(t.Context(), job) })
	})
}

// An expired job is deleted from the disk, and late messages do not bring it back, although its
// manifest is still there.
func TestExpiredJobIsForgotten(t *testing.T) {
	for name, archived := range map[string]bool{"in the loop": false, "archived": true} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *testNode) {
				ctx, job := t.Context(), n.finalJob(t)
				old, err := n.Ledgers.Load(ctx, nil, job)
				if err != nil || len(old.Receipts) == 0 || len(old.Facts) == 0 {
					t.Fatalf("the ledger has %d receipts and %d facts, %v", len(old.Receipts), len(old.Facts), err)
				}
				if archived {
					n = n.restart(t)
				}
				remembered := func() (keys []string) {
					must(t, n.Store.ListMeta("", func(key string, _ []byte) error {
						for _, prefix := range []string{"ledger/", "ended/", "history/"} {
							if strings.HasPrefix(key, prefix) {
								keys = append(keys, prefix)
							}
						}
						return nil
					}))
					if n.State(ctx, job) != nil {
						keys = append(keys, "state")
					}
					if _, ok := n.repair.groups.Load(job); ok {
						keys = append(keys, "repair")
					}
					return slices.Compact(keys)
				}
				const life = protocol.RunFor + protocol.KeepFor
				n.sweeper.expire(ctx, time.Now().Add(life+time.Minute))
				if got := remembered(); len(got) != map[bool]int{false: 3, true: 5}[archived] {
					t.Fatalf("only %q remain right after the expiry, when other nodes may still be late", got)
				}
				n.sweeper.expire(ctx, time.Now().Add(life+11*time.Minute))
				if got := remembered(); len(got) != 0 {
					t.Fatalf("%q remain", got)
				}

				n.Cluster.Clock.SetOffset(life + 11*time.Minute)
				if err := n.hold(t, &protocol.Hold{Job: job, Sources: []peer.ID{n.id},
					Receipts: []protocol.SignedReceipt{old.Receipts[0].Signed}}); err == nil || !strings.Contains(err.Error(), "expired") {
					t.Errorf("a late copy: got %v", err)
				}
				n.Receive(ctx, n.id, &protocol.Done{Job: job, Facts: []protocol.Signed{old.Facts[0].Signed}})
				n.Receive(ctx, n.id, &protocol.Announce{Job: job})
				n.sweeper.loadStrays(ctx, maxStrays)
				if got := remembered(); len(got) != 0 {
					t.Errorf("a late message brought back %q", got)
				}
				doc, err := n.Store.Get(ctx, job)
				must(t, err)
				if _, err := n.committer.commit(ctx, doc, 0); err == nil {
					t.Error("the job was committed again")
				}
			})
		})
	}
}

// An eviction would drop a job's unacknowledged records, and a drain would take them for delivered.
func TestJobWithUnacknowledgedRecordsIsNotEvicted(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		n.addPeer(protocol.RoleStore) // a coordinator that never acknowledges
		must(t, n.SendLedger(t.Context(), job))
		n.endJobs(t, job, maxEndedJobs)
		if _, messages, err := n.Backlog(t.Context()); err != nil || messages == 0 {
			t.Errorf("%d messages are unacknowledged, %v; want the job's ledger", messages, err)
		}
		time.Sleep(resendFor)
		n.evict(t, job)
	})
}
