package engine

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

var (
	must  = jobtest.Must
	await = meshtest.Await
)

var testFuncs = map[string]task.Func{
	"emit@1":    emit,
	"nothing@1": func(context.Context, io.Reader, io.Writer, io.Writer) error { return nil },
	"word@1": func(_ context.Context, _ io.Reader, out, _ io.Writer) error {
		_, err := io.WriteString(out, rand.Text())
		return err
	},
	"hang@1": func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	},
	"upper@1": func(_ context.Context, in io.Reader, out, log io.Writer) error {
		text, err := io.ReadAll(in)
		if err == nil {
			fmt.Fprintf(log, "read %d bytes\n", len(text))
			_, err = out.Write(bytes.ToUpper(text))
		}
		return err
	},
}

// testMesh has nodes, which run an engine, followed by scripted peers.
type testMesh struct {
	*clustertest.Mesh
	nodes     []*testNode // the latest boot of each
	window    int
	maxOpen   int                   // for the nodes that start from now on
	lastInbox chan protocol.Message // of the peer that was added last
}

// testNode is an engine with the services that a test needs to submit and query jobs.
type testNode struct {
	*Engine
	mesh   *testMesh
	member *clustertest.Member
	jobs   *client.Client
	submit *submit.Service
	repair *fakeRepair
}

// fakeRepair records the latest group of each job.
type fakeRepair struct{ groups sync.Map }

func (r *fakeRepair) Track(g scheduler.RepairGroup) { r.groups.Store(protocol.CID(g.Key), g) }
func (r *fakeRepair) Forget(job protocol.CID)       { r.groups.Delete(job) }

func startMesh(t *testing.T, nodes int) *testMesh { return startMeshWithWindow(t, nodes, 0) }

// startMeshWithWindow starts nodes that park the jobs beyond a window. 0 means the default.
func startMeshWithWindow(t *testing.T, nodes, window int) *testMesh {
	tm := &testMesh{nodes: make([]*testNode, nodes), window: window}
	has := protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Func}, Funcs: []string{"emit@1", "hang@1", "nothing@1", "upper@1", "word@1"}, Cores: 1, Memory: 1 << 30}
	has.Labels = []string{protocol.LabelRanks, protocol.LabelRankNetwork}
	tm.Mesh = clustertest.New(t, clustertest.Config{Members: nodes, Capabilities: has, Setup: func(m *clustertest.Member) {
		if m.Index < nodes {
			tm.nodes[m.Index] = newTestNode(t, tm, m)
			return
		}
		tm.SetRoles(m.Index) // until addPeer sets them
		inbox := make(chan protocol.Message, 1024)
		tm.lastInbox = inbox
		m.Receive = func(_ context.Context, _ peer.ID, message protocol.Message) {
			select {
			case inbox <- message:
			default:
			}
		}
	}})
	return tm
}

func newTestNode(t *testing.T, tm *testMesh, m *clustertest.Member) *testNode {
	store, replicas := jobtest.Storage(t, m)
	runner := task.NewRunner(task.Config{Store: store, Funcs: testFuncs, Dir: m.Dir, Inputs: executor.Inputs{Replicas: replicas, Logger: m.Logger}})
	repair := &fakeRepair{}
	e, err := New(Config{
		Cluster: m.Cluster, Store: store, Ledgers: ledger.NewStore(store, m.Logger), Replicas: replicas, Runner: runner,
		Repair: repair, Group: m.Group, Logger: m.Logger, DiskFull: func() {}, Window: tm.window, MaxOpen: tm.maxOpen,
	})
	must(t, err)
	replica.NewServer(replicas, e, func() *protocol.Short { return nil }, func(context.Context) bool { return false })
	m.Receive = e.Receive
	m.Run(e.Run)
	return &testNode{
		Engine: e, mesh: tm, member: m, repair: repair,
		jobs: client.New(client.Config{Cluster: m.Cluster, Store: store, Replicas: replicas, Local: e, Group: m.Group, Logger: m.Logger}),
		submit: &submit.Service{Cluster: m.Cluster, Store: store, Replicas: replicas, Content: jobtest.Content(m, store, replicas),
			Runnable: e.Runnable, Scratch: m.Dir, Logger: m.Logger},
	}
}

// withNode runs f in virtual time, with a mesh of one node.
func withNode(t *testing.T, f func(t *testing.T, n *testNode)) {
	t.Helper()
	clustertest.Run(t, func(t *testing.T) { f(t, startMesh(t, 1).nodes[0]) })
}

// restart returns the node's next boot, once that has resumed its jobs.
func (n *testNode) restart(t *testing.T) *testNode {
	t.Helper()
	next := n.mesh.nodes[n.mesh.Restart(n.member.Index).Index]
	must(t, next.AwaitResumed(t.Context()))
	return next
}

func (n *testNode) inLoop(t *testing.T, f func(now time.Time, l *loop)) {
	t.Helper()
	must(t, n.do(t.Context(), func(now time.Time) { f(now, n.loop) }))
}

func (n *testNode) submitJob(t *testing.T, function string) protocol.CID {
	t.Helper()
	job, err := n.submit.Submit(t.Context(), jobtest.Spec(t, function, "some words\n"), nil)
	must(t, err)
	return job
}

// hangingJob returns a job whose only task is running and never ends.
func (n *testNode) hangingJob(t *testing.T) protocol.CID {
	t.Helper()
	job := n.submitJob(t, "hang@1")
	await(t, "the task to start", func() bool { return n.State(t.Context(), job).Running > 0 })
	return job
}

// finalJob runs a small job to its end.
func (n *testNode) finalJob(t *testing.T) protocol.CID {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
	defer cancel()
	st, err := n.jobs.Wait(ctx, n.submitJob(t, "upper@1"), nil)
	if err != nil || st.State != protocol.StateFinal {
		t.Fatalf("the job is %s: %q, %v", st.State, st.Error, err)
	}
	return st.Job
}

// cloneManifest returns the manifest of a new job that is like another but shifted in time.
func (n *testNode) cloneManifest(t *testing.T, like protocol.CID, shift time.Duration) []byte {
	t.Helper()
	doc, err := n.Store.Get(t.Context(), like)
	must(t, err)
	m, err := protocol.OpenManifest(doc)
	must(t, err)
	_, _ = rand.Read(m.Nonce) // never fails
	m.Created, m.RunUntil, m.KeepUntil = m.Created.Add(shift), m.RunUntil.Add(shift), m.KeepUntil.Add(shift)
	doc, err = protocol.SignManifest(*m, n.Cluster.Key())
	must(t, err)
	return doc
}

// expiredJob stores and returns the manifest of a job that has expired.
func (n *testNode) expiredJob(t *testing.T, like protocol.CID) (protocol.CID, []byte) {
	t.Helper()
	doc := n.cloneManifest(t, like, -2*(protocol.RunFor+protocol.KeepFor))
	must(t, n.Store.Put(t.Context(), protocol.JobID(doc), doc))
	return protocol.JobID(doc), doc
}

// fill adds open jobs until the loop is full.
func (l *loop) fill(now time.Time, like protocol.CID) {
	for i := len(l.jobs); i < maxJobs; i++ {
		l.newJob(now, jobtest.JobID(i), l.manifest(like))
	}
}

// hold sends the node a request to store copies.
func (n *testNode) hold(t *testing.T, q *protocol.Hold) error {
	_, err := rpc.Ask(t.Context(), n.Cluster.Wire, n.id, protocol.HoldCall, q, rpc.HoldWait)
	return err
}

func (n *testNode) received(kind string) int64      { return n.Cluster.Wire.Received()[kind] }
func (n *testNode) refused(cause api.Refusal) int64 { return n.member.Refused.All()[string(cause)] }

// checkRefused checks that the input which send causes is counted under a cause, and that it does
// not change the job.
func (n *testNode) checkRefused(t *testing.T, name string, job protocol.CID, cause api.Refusal, send func()) {
	t.Helper()
	count, before := n.refused(cause), n.State(t.Context(), job)
	send()
	await(t, fmt.Sprintf("%s to be counted as %q", name, cause), func() bool { return n.refused(cause) > count })
	if after := n.State(t.Context(), job); after.State != before.State || after.Done != before.Done ||
		after.Executions != before.Executions || after.Root != before.Root {
		t.Fatalf("%s changed the job from %+v to %+v", name, before, after)
	}
}

// testPeer is a member without services. It sends only what the test tells it to.
type testPeer struct {
	*clustertest.Member
	to    peer.ID
	inbox chan protocol.Message
}

func (n *testNode) addPeer(roles ...string) *testPeer {
	m := n.mesh.Add()
	n.mesh.SetRoles(m.Index, roles...)
	return &testPeer{m, n.id, n.mesh.lastInbox}
}

func frames(messages ...protocol.Message) []byte {
	var out bytes.Buffer
	for _, m := range messages {
		_ = protocol.WriteFrame(&out, protocol.EncodeMessage(m)) // a buffer does not fail
	}
	return out.Bytes()
}

// write sends bytes on a new message stream, and returns when the node has closed it.
func (p *testPeer) write(t *testing.T, b []byte) {
	t.Helper()
	s, err := p.Host.NewStream(t.Context(), p.to, protocol.JobProtocol)
	must(t, err)
	defer s.Reset()
	_ = s.SetDeadline(time.Now().Add(meshtest.Timeout))
	if _, err := s.Write(b); err != nil {
		return // the node has rejected the stream
	}
	_ = s.CloseWrite()
	_, _ = io.Copy(io.Discard, s)
}

func (p *testPeer) send(t *testing.T, messages ...protocol.Message) {
	t.Helper()
	p.write(t, frames(messages...))
}

// awaitFact waits until the peer receives a fact of the given kind.
func (p *testPeer) awaitFact(t *testing.T, job protocol.CID, kind protocol.FactKind) {
	t.Helper()
	for deadline := time.After(meshtest.Timeout); ; {
		select {
		case m := <-p.inbox:
			if d, ok := m.(*protocol.Done); ok && len(d.Facts) > 0 {
				if f, err := protocol.OpenFact(d.Facts[0]); err == nil && f.Job == job && f.Kind == kind {
					return
				}
			}
		case <-deadline:
			t.Fatalf("the peer received no fact of the kind %v", kind)
		}
	}
}

// done returns a message with the peer's receipt for a task that it has not run.
func (p *testPeer) done(t *testing.T, job protocol.CID, k protocol.Key) *protocol.Done {
	return &protocol.Done{Job: job, Number: 1, Receipts: []protocol.SignedReceipt{jobtest.Receipt(t, p.Cluster.Key(), job, k)}}
}

func (p *testPeer) fact(t *testing.T, f protocol.Fact) protocol.Signed {
	return jobtest.Fact(t, p.Cluster.Key(), f)
}

// call sends the node an RPC and returns the error in its response.
func call[Q protocol.Question, A protocol.Answer](t *testing.T, p *testPeer, c protocol.Call[Q, A], q *Q) string {
	t.Helper()
	a, err := rpc.Ask(t.Context(), p.Wire, p.to, c, q, meshtest.Timeout)
	if a == nil {
		t.Fatal(err)
	}
	return protocol.By(a).Error
}
