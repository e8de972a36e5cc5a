package callhost

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/job/jobtest"
	"github.com/meshnode/meshnode/internal/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/net/mesh/view"
	"github.com/meshnode/meshnode/internal/pool/calls"
)

// discard is a calls.Listener that ignores all events.
type discard struct{}

func (discard) Replied(uint64, []byte)    {}
func (discard) GaveUp(uint64, calls.Loss) {}
func (discard) Messaged(uint64, []byte)   {}
func (discard) Left(uint64, calls.Loss)   {}
func (discard) Logged(string, []byte)     {}
func (discard) Staffed(int, []string)     {}

// TestProcessSurvivesSuspectedCaller checks the worker's end of a stream.
func TestProcessSurvivesSuspectedCaller(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		hosts, nodes := startHosts(t, 2)
		s, err := hosts[0].Open(t.Context(), api.CallSpec{Func: "where", Process: true, Node: "node1"}, discard{})
		jobtest.Must(t, err)
		defer s.Close()
		after := func(state string, d time.Duration, want int) {
			t.Helper()
			nodes.SetState(0, state)
			time.Sleep(d)
			if got := hosts[1].Processes(); got != want {
				t.Fatalf("after the caller was %s for %v, %d processes run, want %d", state, d, got, want)
			}
		}
		after(view.StateAlive, time.Second, 1)
		for range 2 {
			after(view.StateSuspect, processGrace-time.Second, 1)
			after(view.StateAlive, time.Minute, 1)
		}
		after(view.StateDead, processGrace+time.Second, 0)
	})
}

// TestOnlyProcessesWaitForSuspectedNode checks the caller's end of a stream.
func TestOnlyProcessesWaitForSuspectedNode(t *testing.T) {
	for _, process := range []bool{false, true} {
		clustertest.Run(t, func(t *testing.T) {
			hosts, nodes := startHosts(t, 2)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stream, err := (&sessionMesh{host: hosts[0], cluster: hosts[0].cfg.Cluster, process: process}).Dial(ctx, nodes.ID(1))
			jobtest.Must(t, err)
			began := time.Now()
			nodes.SetState(1, view.StateSuspect)
			_, err = stream.Read(make([]byte, 1))
			if waited := time.Since(began); err == nil || (waited >= processGrace) != process {
				t.Errorf("process=%v: Read returned %v after %v", process, err, waited)
			}
		})
	}
}
