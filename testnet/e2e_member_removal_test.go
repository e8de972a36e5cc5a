//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// The nodes of a removalMesh. The inviter has invited the laptop.
const (
	serverNode = iota
	inviterNode
	laptopNode
	newcomerNode
)

// removalMesh is a mesh whose newcomer has not joined yet. Its function "count" copies its input and counts
// its runs, and "gated" does so once the gate is open, or at once for the first line.
type removalMesh struct {
	*testnet.Net
	t    *testing.T
	runs atomic.Int64
	gate chan struct{}
}

func withRemovalMesh(t *testing.T, f func(t *testing.T, m *removalMesh)) {
	m := &removalMesh{}
	count := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		m.runs.Add(1)
		return copyFunc(ctx, in, out, log)
	}
	gated := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		text, err := io.ReadAll(in)
		if err != nil {
			return err
		}
		if string(text) != "line0000000\n" {
			select {
			case <-m.gate:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return count(ctx, strings.NewReader(string(text)), out, log)
	}
	cfg := testnet.Config{
		Nodes: 4, Slots: 2, Funcs: map[string]node.Func{"count": count, "gated": gated},
		Labels: map[int][]string{serverNode: {"server"}, laptopNode: {"laptop", "late"}, newcomerNode: {"server", "late"}},
	}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		m.Net, m.t, m.gate = net, t, make(chan struct{})
		standIn := net.Node(newcomerNode).ID()
		net.Kill(newcomerNode)
		_, err := net.Node(serverNode).RemoveMember(t.Context(), standIn, node.RemoveOptions{}) // or it could hide a job from a drain
		m.must(err)
		net.Kill(serverNode) // so that the next token is the inviter's
		m.restart(laptopNode, testnet.LoseDisk)
		m.restart(serverNode, testnet.KeepDisk)
		f(t, m)
	})
}

func (m *removalMesh) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *removalMesh) restart(i int, disk testnet.Disk) {
	m.t.Helper()
	m.must(m.Restart(m.t.Context(), i, disk))
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	m.must(m.Converge(ctx))
}

// submit starts a job of two tasks, which run on the nodes with a label.
func (m *removalMesh) submit(by int, program, label string, secrets ...string) (job protocol.CID, want string) {
	m.t.Helper()
	path, want, split := numbers(m.t, 2)
	spec := node.JobSpec{Map: function(program), Inputs: []string{path}, Split: split, Secrets: secrets}
	spec.Copies = max(protocol.DefaultCopies, len(m.Alive())) // the server must know the job, because it alone survives
	spec.Require.Labels = []string{label}
	var err error
	eventually(m.t, "the capabilities of the nodes are known", func() bool {
		job, err = m.Node(by).Submit(m.t.Context(), spec, nil)
		return !errors.Is(err, node.ErrNoCapableNode)
	})
	m.must(err)
	return job, want
}

// remove kills all nodes but the server, which then removes one of them.
func (m *removalMesh) remove(id peer.ID, o node.RemoveOptions) {
	m.t.Helper()
	m.Kill(inviterNode)
	m.Kill(laptopNode)
	_, err := m.Node(serverNode).RemoveMember(m.t.Context(), id, o)
	m.must(err)
}

// replaceServer moves everything from the server to the newcomer, except its vote: most voters are offline.
func (m *removalMesh) replaceServer() {
	m.t.Helper()
	m.restart(newcomerNode, testnet.LoseDisk)
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	st, err := m.Node(serverNode).Drain(ctx, node.DrainOptions{Stay: true}, nil)
	if hasOnlyItsVote := st.VoteKept != "" && st.Undone() == st.VoteKept; !hasOnlyItsVote {
		m.must(err)
	}
	m.Kill(serverNode)
}

func (m *removalMesh) awaitStatus(at int, job protocol.CID, what string, yes func(node.JobStatus) bool) (st node.JobStatus) {
	m.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !yes(st); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			m.t.Fatalf("timed out waiting until the job %s: %+v", what, st)
		}
		st, _ = m.Node(at).JobStatus(m.t.Context(), job)
	}
	return st
}

func hasEnded(st node.JobStatus) bool { return st.State.Ended() }

// The laptop submits, coordinates and cancels jobs, but runs none of their programs.
func TestEndedJobsOutliveTheirSigners(t *testing.T) {
	for name, c := range map[string]struct {
		subject int
		options node.RemoveOptions
	}{
		"compromised":                  {laptopNode, node.RemoveOptions{Compromised: true}},
		"with its inviter":             {inviterNode, node.RemoveOptions{WithInvited: true}},
		"with its compromised inviter": {inviterNode, node.RemoveOptions{Compromised: true, WithInvited: true}},
	} {
		t.Run(name, func(t *testing.T) {
			withRemovalMesh(t, func(t *testing.T, m *removalMesh) {
				results := map[protocol.CID]string{}
				for _, by := range []int{laptopNode, laptopNode, serverNode, serverNode, serverNode, serverNode} {
					job, want := m.submit(by, "count", "server")
					finish(t, t.Context(), m.Node(serverNode), job)
					results[job] = want
				}
				canceled, _ := m.submit(serverNode, "gated", "server")
				m.awaitStatus(serverNode, canceled, "has a result", func(st node.JobStatus) bool { return st.Done == 1 })
				m.must(m.Node(laptopNode).Cancel(t.Context(), canceled))
				runs := m.runs.Load()

				m.remove(m.Node(c.subject).ID(), c.options)
				m.restart(serverNode, testnet.KeepDisk)
				m.replaceServer()

				for job, want := range results {
					if got, _ := finish(t, t.Context(), m.Node(newcomerNode), job); got != want {
						t.Errorf("the newcomer has the result %q, want %q", got, want)
					}
				}
				if st := m.awaitStatus(newcomerNode, canceled, "ends", hasEnded); st.State != protocol.StateCancelled {
					t.Errorf("the job that the laptop canceled is %s", st.State)
				}
				if again := m.runs.Load() - runs; again > 0 {
					t.Errorf("%d tasks ran again", again)
				}
			})
		})
	}
}

func TestResultsOfACompromisedMemberAreNotTrusted(t *testing.T) {
	withRemovalMesh(t, func(t *testing.T, m *removalMesh) {
		laptop := m.Node(laptopNode).ID()
		ended, _ := m.submit(serverNode, "count", "laptop")
		finish(t, t.Context(), m.Node(serverNode), ended)
		open, want := m.submit(serverNode, "gated", "late")
		m.awaitStatus(serverNode, open, "has a result", func(st node.JobStatus) bool { return st.Done == 1 })

		m.remove(laptop, node.RemoveOptions{Compromised: true})
		m.awaitStatus(serverNode, open, "loses that result", func(st node.JobStatus) bool { return st.Total > 0 && st.Done == 0 })
		close(m.gate)
		m.replaceServer()

		got, st := finish(t, t.Context(), m.Node(newcomerNode), open)
		if _, counted := st.Workers[laptop]; got != want || counted {
			t.Errorf("the open job has the result %q, from the workers %v", got, st.Workers)
		}
		st = m.awaitStatus(newcomerNode, ended, "is known", hasEnded)
		if st.State != protocol.StateFinal || st.Done == st.Total {
			t.Errorf("the job that the laptop computed is %s at the newcomer, with %d of %d receipts", st.State, st.Done, st.Total)
		}
	})
}

// The remover cannot cancel a job that only offline nodes know.
func TestOpenJobOfACompromisedMemberNeverRuns(t *testing.T) {
	withRemovalMesh(t, func(t *testing.T, m *removalMesh) {
		time.Sleep(time.Minute) // the server saves the laptop's certificate
		m.Kill(serverNode)
		job, _ := m.submit(laptopNode, "gated", "late")
		m.awaitStatus(laptopNode, job, "has a result", func(st node.JobStatus) bool { return st.Done == 1 })
		m.Kill(inviterNode)
		m.Kill(laptopNode)
		m.restart(serverNode, testnet.KeepDisk)
		runs := m.runs.Load()
		close(m.gate)

		m.remove(m.Node(laptopNode).ID(), node.RemoveOptions{Compromised: true})
		m.restart(newcomerNode, testnet.LoseDisk)
		m.restart(inviterNode, testnet.KeepDisk)

		st := m.awaitStatus(serverNode, job, "ends", hasEnded)
		if st.State != protocol.StateFailed || !strings.Contains(st.Error, "compromised") || m.runs.Load() > runs {
			t.Errorf("the job is %s (%s), after %d more runs", st.State, st.Error, m.runs.Load()-runs)
		}
	})
}

func TestJobFailsOnceAllRecipientsOfItsSecretsAreRemoved(t *testing.T) {
	withRemovalMesh(t, func(t *testing.T, m *removalMesh) {
		m.restart(newcomerNode, testnet.LoseDisk)
		m.must(m.Node(serverNode).Secrets().Set("TOKEN", "correct horse"))
		stranded, _ := m.submit(serverNode, "gated", "laptop", "TOKEN")
		shared, want := m.submit(serverNode, "gated", "late", "TOKEN")
		m.Kill(newcomerNode)

		m.remove(m.Node(laptopNode).ID(), node.RemoveOptions{})
		st := m.awaitStatus(serverNode, stranded, "ends", hasEnded)
		if st.State != protocol.StateFailed || !strings.Contains(st.Error, "secrets") {
			t.Errorf("the job without recipients is %s (%s)", st.State, st.Error)
		}

		close(m.gate)
		m.restart(newcomerNode, testnet.KeepDisk)
		if got, _ := finish(t, t.Context(), m.Node(serverNode), shared); got != want {
			t.Errorf("the job with an offline recipient has the result %q, want %q", got, want)
		}
	})
}
