package engine

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// finishAlone gives a node the ledger of a job that it has finished by itself, with results that no
// other node has. It returns the job's summary.
func (n *testNode) finishAlone(t *testing.T, doc []byte) *ledger.Summary {
	t.Helper()
	job, key := protocol.JobID(doc), n.Cluster.Key()
	m, err := protocol.OpenManifest(doc)
	must(t, err)
	plan := scheduler.NewPlan(job, m)
	d := &protocol.Done{Job: job}
	for !plan.Root().Defined() {
		k := plan.Ready(1, func(protocol.Key) bool { return false })[0]
		inputs, _ := plan.InputsDigest(k)
		block := fmt.Append(nil, job, k, n.id)
		r := protocol.Receipt{Job: job, Task: k, Inputs: inputs, Worker: n.id, Result: protocol.NewCID(protocol.CodecRaw, block), Block: block}
		signed, err := protocol.SignReceipts([]protocol.Receipt{r}, key)
		must(t, err)
		plan.AddReceipt(signed[0], &r)
		d.Receipts = append(d.Receipts, signed[0])
	}
	d.Facts = []protocol.Signed{jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Final, Root: plan.Root(), Copies: 1})}
	must(t, n.Store.Put(t.Context(), job, doc))
	n.Receive(t.Context(), n.id, d)
	n.inLoop(t, func(time.Time, *loop) {})
	s := n.Summary(t.Context(), job)
	must(t, n.Ledgers.Release(job, *s.Outcome))
	return s
}

func TestEndedJobsConverge(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMesh(t, 2)
		var docs [][]byte
		for range 6 {
			m := jobtest.Manifest(5)
			m.Submitter = tm.ID(0)
			doc, err := protocol.SignManifest(*m, tm.nodes[0].Cluster.Key())
			must(t, err)
			docs = append(docs, doc)
		}
		canceled := protocol.JobID(docs[0])
		want := map[protocol.CID]*ledger.Summary{}
		for i := range tm.nodes { // each node runs while the other is off
			tm.Kill(1 - i)
			n := tm.nodes[i].restart(t)
			for _, doc := range docs {
				if s := n.finishAlone(t, doc); want[s.State.Job] == nil || s.State.Root < want[s.State.Job].State.Root {
					want[s.State.Job] = s
				}
			}
			if i == 0 {
				fact := jobtest.Fact(t, n.Cluster.Key(), protocol.Fact{Job: canceled, Kind: protocol.Cancelled})
				n.Receive(t.Context(), n.id, &protocol.Done{Job: canceled, Facts: []protocol.Signed{fact}})
				n.inLoop(t, func(time.Time, *loop) {})
			}
		}
		tm.nodes[1].restart(t) // all jobs are now archived on both nodes
		tm.nodes[0].restart(t)

		converged := func() bool {
			return !slices.ContainsFunc(tm.nodes, func(n *testNode) bool {
				for job, w := range want {
					s := n.Summary(t.Context(), job)
					kept, _ := n.Ledgers.Released(job)
					if s.State.Root != w.State.Root || !s.State.Ambiguous || !reflect.DeepEqual(s.Outcome, w.Outcome) || !reflect.DeepEqual(&kept, w.Outcome) {
						return true
					}
				}
				return n.Summary(t.Context(), canceled).End != protocol.Final // a late cancellation changes nothing
			})
		}
		await(t, "both nodes to have the same results", converged)

		time.Sleep(time.Minute)
		for _, n := range tm.nodes {
			n.restart(t)
		}
		time.Sleep(time.Minute)
		n := tm.nodes[0]
		before := n.Cluster.Wire.Sent()["status"]
		time.Sleep(10 * time.Minute)
		if idle := n.Cluster.Wire.Sent()["status"] - before; before == 0 || idle > 0 || n.loaded(t) > 0 || !converged() {
			t.Errorf("after a restart, a node made %d comparisons at once and %d while idle, and loaded %d jobs; converged: %v",
				before, idle, n.loaded(t), converged())
		}
	})
}

// A stopped job may fail on one coordinator while another makes it final. The catalogs must bring the result to a node that
// has missed it, although no node restarts and the members stay the same.
func TestLateResultReplacesFailureOnAllCoordinators(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMesh(t, 2)
		informed, other := tm.nodes[0], tm.nodes[1]
		key := informed.Cluster.Key()
		m := jobtest.Manifest(1)
		m.Submitter = informed.id
		doc, err := protocol.SignManifest(*m, key)
		must(t, err)
		job := protocol.JobID(doc)

		failure := []protocol.Signed{
			jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Stopped}),
			jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Failed, Text: "it was stopped"}),
		}
		for _, n := range tm.nodes {
			must(t, n.Store.Put(t.Context(), job, doc))
			n.Receive(t.Context(), n.id, &protocol.Done{Job: job, Facts: failure})
		}
		time.Sleep(time.Minute) // until both have nothing left to compare
		if s := other.Summary(t.Context(), job); s == nil || s.End != protocol.Failed {
			t.Fatalf("the stopped job has the summary %+v, want a failure", s)
		}

		want := informed.finishAlone(t, doc)
		await(t, "the other node to have the result", func() bool {
			s := other.Summary(t.Context(), job)
			return s.End == protocol.Final && reflect.DeepEqual(s.Outcome, want.Outcome)
		})
	})
}
