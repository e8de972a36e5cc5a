package catalog

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

var epoch = time.Unix(1_800_000_000, 0)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newStore(t *testing.T) (*storage.Store, *ledger.Store) {
	t.Helper()
	store, err := storage.OpenConfig(storage.Config{Dir: t.TempDir(), Volatile: true})
	must(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return store, ledger.NewStore(store, slog.New(slog.DiscardHandler))
}

func open(t *testing.T, store *storage.Store, ledgers *ledger.Store) *Catalog {
	t.Helper()
	c, err := Open(store, ledgers, func(region string) bool { return region != "far" })
	must(t, err)
	return c
}

func jobID(i int) protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, i)) }

// drawRow returns some state of job i. Its time of expiry is always the same.
func drawRow(rng *rand.Rand, i int) Row {
	r := Row{KeepUntil: epoch.Add(time.Duration(i%50) * time.Hour), Copies: 1 + i%3, IsSelfContained: i%2 == 0, IsRemote: i%11 == 0}
	r.JobBrief = protocol.JobBrief{
		Job: jobID(i), Name: fmt.Sprint("name", i%3), Submitter: peer.ID(fmt.Sprint("node", i%2)),
		Started: epoch.Add(-time.Duration(rng.IntN(20)) * time.Second), Finished: epoch, Phase: protocol.PhaseOpen << rng.IntN(5),
	}
	if r.Phase != protocol.PhaseOpen {
		r.Version[0] = byte(1 + rng.IntN(2))
		r.Removed = rng.IntN(5) == 0
		r.LacksResult = rng.IntN(5) == 0
	}
	return r
}

func drawQuery(rng *rand.Rand) *protocol.JobList {
	q := &protocol.JobList{Limit: rng.IntN(30), From: rng.IntN(3), Filter: &protocol.JobFilter{Phases: protocol.Phases(rng.IntN(12))}}
	q.Filter.SkipBacklog = rng.IntN(3) == 0
	if rng.IntN(2) == 0 {
		q.After = new(drawRow(rng, 0).Cursor())
	}
	if rng.IntN(2) == 0 {
		q.Filter.Names, q.Filter.PerName = []string{"name1"}, rng.IntN(3)
	}
	return q
}

func allSums(t *testing.T, c *Catalog) map[protocol.JobBucket]Sums {
	t.Helper()
	all := map[protocol.JobBucket]Sums{}
	for _, b := range c.Buckets() {
		sums, err := c.Sums(b)
		must(t, err)
		maps.DeleteFunc(sums.ByPeer, func(_ peer.ID, s PeerSums) bool { return s == PeerSums{} })
		all[b] = sums
	}
	return all
}

// Lists and expiry agree with a map of the rows, and the sums that follow each change with those of a fresh reading.
func TestCatalogMatchesModel(t *testing.T) {
	for seed := range uint64(10) {
		rng, model := rand.New(rand.NewPCG(seed, 1)), map[protocol.CID]Row{}
		store, ledgers := newStore(t)
		c, members := open(t, store, ledgers), Members{Self: "a", Live: []peer.ID{"a", "b", "c", "d"}, Absent: []peer.ID{"e"}}
		c.SetMembers(members)
		for step := range 400 {
			if r := drawRow(rng, rng.IntN(120)); rng.IntN(4) > 0 {
				must(t, c.Put(Entry{Row: r}))
				model[r.Job] = r
			} else {
				must(t, c.Delete(r.Job, r.KeepUntil))
				delete(model, r.Job)
			}
			if step%20 == 0 {
				allSums(t, c)
				checkPage(t, c, model, drawRow(rng, 1000).JobBrief, drawQuery(rng))
				checkExpired(t, c, model, epoch.Add(time.Duration(rng.IntN(50))*time.Hour))
			}
		}

		reopened := open(t, store, ledgers)
		reopened.SetMembers(members)
		if !reflect.DeepEqual(allSums(t, c), allSums(t, reopened)) || reopened.Count(0) != len(model) {
			t.Errorf("seed %d: the sums differ after reopening, or %d rows are counted instead of %d", seed, reopened.Count(0), len(model))
		}
	}
}

func checkPage(t *testing.T, c *Catalog, model map[protocol.CID]Row, loaded protocol.JobBrief, q *protocol.JobList) {
	t.Helper()
	all := []protocol.JobBrief{loaded}
	for _, r := range model {
		if isBacklog := r.Phase == protocol.PhaseOpen && r.IsSelfContained; !isBacklog || !q.Filter.SkipBacklog {
			all = append(all, r.JobBrief)
		}
	}
	want, wantMore := PageOf(all, q)
	got, more, err := c.Page([]protocol.JobBrief{loaded}, q)
	if err != nil || !reflect.DeepEqual(got, want) || more != wantMore {
		t.Fatalf("%+v with %+v: got %d jobs and %d more, %v; want %d and %d", q, q.Filter, len(got), more, err, len(want), wantMore)
	}
}

func checkExpired(t *testing.T, c *Catalog, model map[protocol.CID]Row, before time.Time) {
	t.Helper()
	want := map[protocol.CID]time.Time{}
	for job, r := range model {
		if r.KeepUntil.Before(before) {
			want[job] = r.KeepUntil
		}
	}
	if got, err := c.Expired(before); err != nil || !maps.EqualFunc(got, want, time.Time.Equal) {
		t.Fatalf("%d jobs have expired, %v; want %d", len(got), err, len(want))
	}
}

func TestHolders(t *testing.T) {
	r := &Row{JobBrief: protocol.JobBrief{Job: jobID(1)}, Copies: 3}
	ranked := (&Members{Live: []peer.ID{"a", "b", "c", "d", "e"}}).Holders(&Row{JobBrief: r.JobBrief, Copies: 4})
	for name, c := range map[string]struct{ live, absent, want []peer.ID }{
		"an absent node keeps its place": {ranked[1:], ranked[:1], ranked[1:3]},
		"a last copy is doubled":         {ranked[2:], ranked[:2], ranked[2:]},
		"a node that is gone loses it":   {ranked[1:], nil, ranked[1:]},
	} {
		if got := (&Members{Live: c.live, Absent: c.absent}).Holders(r); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMigrationCanBeRepeated(t *testing.T) {
	store, ledgers := newStore(t)
	for i := range 3 { // as an earlier release has left them
		must(t, store.PutMetas([]storage.Pair{ledger.FactRecord(jobID(i), protocol.Signed{Body: []byte{1}})}))
	}
	summary := &ledger.Summary{
		State: protocol.JobState{Job: jobID(0), State: protocol.StateCancelled, Wanted: 3, Region: "far"},
		End:   protocol.Cancelled, Created: epoch, KeepUntil: epoch.Add(time.Hour),
	}
	must(t, store.PutMeta(summaryPrefix+jobID(0).String(), protocol.Encode(summary)))
	must(t, store.PutMeta(summaryPrefix+jobID(1).String(), []byte("damaged")))

	for range 2 {
		var rows []Row
		c := open(t, store, ledgers)
		must(t, c.Each(func(r *Row) error { rows = append(rows, *r); return nil }))
		if len(rows) != 1 || !rows[0].IsRemote || !rows[0].Started.Equal(epoch) || c.Count(protocol.PhaseCancelled) != 1 {
			t.Errorf("got the rows %+v", rows)
		}
		if changed, err := ledgers.Changed(); err != nil || len(changed) != 2 || slices.Contains(changed, jobID(0)) {
			t.Errorf("the jobs to load are %v, %v; want those without a summary", changed, err)
		}
		must(t, store.DeleteMeta(completeKey)) // as if the node had been killed
	}
}

// A collection would delete the blocks of a job that EachJob misses.
func TestEachJobMissesNoJobThatIsRetractedMeanwhile(t *testing.T) {
	const jobs = 20
	store, ledgers := newStore(t)
	c, rng := open(t, store, ledgers), rand.New(rand.NewPCG(1, 1))
	for i := range jobs {
		must(t, c.Put(Entry{Row: drawRow(rng, i)}))
	}

	var writer errgroup.Group
	writer.Go(func() (err error) {
		for i := 0; i < 2000 && err == nil; i++ {
			r := drawRow(rng, i%jobs)
			err = errors.Join(c.Retract(r.Job, r.KeepUntil), c.Put(Entry{Row: r}))
		}
		return err
	})
	for range 200 {
		var seen []protocol.CID
		must(t, c.EachJob(func(job protocol.CID, _ *Row) { seen = append(seen, job) }))
		if len(seen) != jobs || len(slices.Compact(slices.Sorted(slices.Values(seen)))) != jobs {
			t.Errorf("got %d jobs, want each of %d once", len(seen), jobs)
			break
		}
	}
	must(t, writer.Wait())
}

func TestJobWithoutItsResultChangesTheSums(t *testing.T) {
	store, ledgers := newStore(t)
	c := open(t, store, ledgers)
	c.SetMembers(Members{Self: "a", Live: []peer.ID{"a", "b"}})
	s := &ledger.Summary{State: protocol.JobState{Job: jobID(1), State: protocol.StateFinal, Wanted: 3}, End: protocol.Final, KeepUntil: epoch}
	must(t, c.Put(EntryOf(s)))
	without := allSums(t, c)

	s.Outcome = &ledger.Outcome{}
	must(t, c.Put(EntryOf(s)))
	if reflect.DeepEqual(without, allSums(t, c)) {
		t.Error("a node that only knows of the result would count as a copy")
	}
}

func TestRetractedJobIsMarkedAsChanged(t *testing.T) {
	store, ledgers := newStore(t)
	c, job := open(t, store, ledgers), jobID(1)
	ledgers.Write(job, ledger.FactRecord(job, protocol.Signed{Body: []byte{1}}))
	e := EntryOf(&ledger.Summary{State: protocol.JobState{Job: job, State: protocol.StateFailed}, End: protocol.Failed, KeepUntil: epoch})
	e.History = []protocol.Event{{Kind: protocol.EventLost, Text: "why"}}
	must(t, c.Put(e))
	if changed, _ := ledgers.Changed(); len(changed) > 0 || c.Summary(job).End != protocol.Failed || c.History(job)[0].Text != "why" {
		t.Errorf("got the summary %+v, the history %+v and the changed jobs %v", c.Summary(job), c.History(job), changed)
	}

	must(t, c.Retract(job, epoch))
	if changed, _ := ledgers.Changed(); len(changed) != 1 || c.Summary(job) != nil || c.History(job) != nil || c.Count(0) > 0 {
		t.Errorf("the job is still in the catalog, or the changed jobs are %v", changed)
	}
}
