package engine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestTail(t *testing.T) {
	var long strings.Builder
	for i := range 100 {
		fmt.Fprintf(&long, "line %d\n", i)
	}
	if got := executor.LogTail([]byte(long.String())); !bytes.HasPrefix(got, []byte("line 80\n")) || bytes.Count(got, []byte("\n")) != executor.TailLines {
		t.Errorf("the tail is %q", got)
	}
	if got := executor.LogTail([]byte("one\ntwo")); string(got) != "one\ntwo" {
		t.Errorf("the tail is %q", got)
	}
	if got := executor.LogTail(bytes.Repeat([]byte("x"), 3*protocol.MaxTail)); len(got) != protocol.MaxTail {
		t.Errorf("the tail has %d bytes", len(got))
	}
}

// Every announcement gets the facts that it lacks, but only one in each period gets the receipts.
func TestRepeatedAnnouncementsGetReceiptsOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		var facts, receipts [3]int
		n.inLoop(t, func(now time.Time, l *loop) {
			for i, after := range []time.Duration{0, replyEvery - 1, replyEvery} {
				for range 100 { // from the node itself, so that the replies land in its inbox
					l.dispatcher.onAnnounce(now.Add(after), n.id, &protocol.Announce{Job: job, Want: true})
				}
				for _, m := range l.inbox {
					facts[i] += len(m.(*protocol.Done).Facts)
					receipts[i] += len(m.(*protocol.Done).Receipts)
				}
				l.inbox = nil
			}
		})
		if facts != [3]int{200, 200, 200} || receipts != [3]int{2, 0, 2} { // the ledger has two of each
			t.Errorf("sent %v facts and %v receipts", facts, receipts)
		}
	})
}

func TestOfferForEndedJobIsAnsweredWithItsEnd(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		must(t, n.jobs.Cancel(t.Context(), job))
		p := n.addPeer(protocol.RoleWork) // not a coordinator, so nothing else informs it
		p.send(t, &protocol.Offer{Job: job, Tasks: 1})
		p.awaitFact(t, job, protocol.Cancelled)
	})
}

// A node with too many open jobs refuses another until one of them ends and can be evicted.
func TestFullNodeRefusesJobs(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, p := n.hangingJob(t), n.addPeer(protocol.RoleStore)
		doc := n.cloneManifest(t, job, 0)
		next := protocol.JobID(doc)
		q := &protocol.Commit{Manifest: doc, Facts: []protocol.Signed{p.fact(t, protocol.Fact{Job: next, Kind: protocol.Committed, Copies: 1})}}
		n.inLoop(t, func(now time.Time, l *loop) { l.fill(now, job) })
		n.checkRefused(t, "the commit", job, api.RefusedFull, func() {
			if got := call(t, p, protocol.CommitCall, q); !strings.Contains(got, "was not accepted") {
				t.Errorf("got the error %q", got)
			}
		})
		_, err := n.cancel(t.Context(), n.id,
			&protocol.Cancel{Job: job, Fact: jobtest.Fact(t, n.Cluster.Key(), protocol.Fact{Job: job, Kind: protocol.Cancelled})})
		must(t, err)
		if got := call(t, p, protocol.CommitCall, q); got != "" {
			t.Errorf("after a job has ended: got the error %q", got)
		}
		if n.manifest(job) != nil || n.manifest(next) == nil {
			t.Error("the new job did not replace the ended one")
		}
		if st := n.State(t.Context(), job); st == nil || st.State != protocol.StateCancelled {
			t.Errorf("the evicted job is %+v", st)
		}
	})
}

// A node that has a commit only in memory writes it before it acknowledges it.
func TestAcknowledgedCommitIsOnDisk(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		doc, err := n.Store.Get(t.Context(), job)
		must(t, err)
		b, err := n.Ledgers.Load(t.Context(), nil, job)
		if err != nil || len(b.Facts) != 1 {
			t.Fatalf("the ledger has %d facts, %v", len(b.Facts), err)
		}
		key := ledger.FactRecord(job, b.Facts[0].Signed).Key
		must(t, n.Store.DeleteMeta(key))
		must(t, n.committer.acceptCommit(t.Context(), n.id, &protocol.Commit{Manifest: doc, Facts: []protocol.Signed{b.Facts[0].Signed}}))
		if _, err := n.Store.GetMeta(key); err != nil {
			t.Errorf("the acknowledged commit is not on disk: %v", err)
		}
		if err := n.committer.acceptCommit(t.Context(), n.id, &protocol.Commit{Manifest: doc}); err != nil {
			t.Errorf("a commit that is on disk was not acknowledged again: %v", err)
		}
	})
}

func TestFailedWritesAreNotAcknowledged(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, key := n.hangingJob(t), n.Cluster.Key()
		receipts, err := protocol.SignReceipts([]protocol.Receipt{{Job: job, Result: rpc.EmptyBlock, Worker: n.id}}, key)
		must(t, err)
		commit, err := ledger.SignFact(nil, protocol.Fact{Job: job, Kind: protocol.Committed, At: time.Now(), Copies: 1}, key)
		must(t, err)
		must(t, n.Store.Close())
		if n.committer.begin(t.Context(), jobtest.Manifest(1), commit, nil) == nil {
			t.Error("a commit was acknowledged")
		}
		if n.hold(t, &protocol.Hold{Job: job, Receipts: receipts}) == nil {
			t.Error("the receipt of a copy was acknowledged")
		}
		if _, err := n.cancel(t.Context(), n.id,
			&protocol.Cancel{Job: job, Fact: jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Cancelled})}); err == nil {
			t.Error("a cancellation was acknowledged")
		}
	})
}

// A copy of a result counts only on a node that has its receipt, whether or not the job is loaded.
func TestResultNeedsReceipt(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		stray, err := n.Store.Add(t.Context(), protocol.CodecRaw, []byte("stray"))
		must(t, err)
		q := &protocol.Held{Roots: []protocol.CID{n.State(t.Context(), job).Root, stray}, Job: job}
		for range 2 {
			a, err := rpc.Ask(t.Context(), n.Cluster.Wire, n.id, protocol.HeldCall, q, rpc.CallWait)
			must(t, err)
			if !a.Held[0] || a.Held[1] {
				t.Errorf("held: %v, want the root but not the stray block", a.Held)
			}
			n = n.restart(t)
		}
	})
}

// A coordinator must not accept a receipt whose result is still in transit. The tasks that read the
// result would not find it.
func TestReceiptCountsOnceItsCopyHasArrived(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, data := n.hangingJob(t), []byte("result")
		result := protocol.NewCID(protocol.CodecRaw, data)
		receipts, err := protocol.SignReceipts([]protocol.Receipt{{Job: job, Result: result, Worker: n.id}}, n.Cluster.Key())
		must(t, err)
		q := &protocol.Hold{Roots: []protocol.CID{result}, Sources: []peer.ID{n.id}, Job: job, Receipts: receipts}
		vouched := func() bool { _, ok := n.Vouched(t.Context(), job, q.Roots)[result]; return ok }
		if err := n.hold(t, q); err == nil || !strings.Contains(err.Error(), "no source has it") {
			t.Fatalf("holding a missing result: got %v", err)
		}
		if vouched() {
			t.Error("the ledger has the receipt of a copy that did not arrive")
		}
		must(t, n.Store.Put(t.Context(), result, data))
		must(t, n.hold(t, q))
		if !vouched() {
			t.Error("the ledger lacks the receipt of a copy that arrived")
		}
	})
}

func TestLendOffersOnlyWhatIsNeeded(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := startMesh(t, 2).nodes[0]
		for name, c := range map[string]struct {
			q    protocol.Lend
			want int
		}{
			"many slots":      {protocol.Lend{Slots: protocol.MaxTasks}, 2},
			"one slot":        {protocol.Lend{Slots: 1}, 1},
			"a missing label": {protocol.Lend{Slots: 1, Needs: protocol.Needs{Labels: []string{"gpu"}}}, 0},
		} {
			if a, err := n.lend(t.Context(), n.id, &c.q); err != nil || len(a.Lent) != c.want {
				t.Errorf("%s: got %+v, %v; want %d nodes", name, a, err, c.want)
			}
		}
	})
	var many []scheduler.Node
	for i := range 2 * protocol.MaxLent {
		many = append(many, scheduler.Node{ID: peer.ID(fmt.Sprint(i)), Slots: 1, Has: protocol.Needs{Cores: 1}})
	}
	if got := candidate.Lendable(many, &protocol.Lend{Slots: protocol.MaxTasks}); len(got) != protocol.MaxLent {
		t.Errorf("lent %d of many nodes, want %d", len(got), protocol.MaxLent)
	}
}
