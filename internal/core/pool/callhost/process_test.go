//go:build e2e

package callhost

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/protocol"
)

// discard is a calls.Listener that ignores all events.
type discard struct{}

func (discard) Replied(uint64, []byte)    {}
func (discard) GaveUp(uint64, calls.Loss) {}
func (discard) Messaged(uint64, []byte)   {}
func (discard) Left(uint64, calls.Loss)   {}
func (discard) Logged(string, []byte)     {}
func (discard) Staffed(int, []string)     {}

// TestProcessOutlastsASuspicion checks both ends of a process's stream.
func TestProcessOutlastsASuspicion(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		hosts, nodes := startHosts(t, 2)
		s, err := hosts[0].Open(t.Context(), api.CallSpec{Func: "where", Process: true, Node: "node1"}, discard{})
		jobtest.Must(t, err)
		defer s.Close()
		time.Sleep(time.Second)
		for suspect := range 2 {
			nodes.Net.Hang(suspect)
			nodes.SetState(suspect, view.StateDead)
			time.Sleep(20 * time.Second)
			nodes.Net.Resume(suspect)
			nodes.SetState(suspect, view.StateAlive)
			time.Sleep(2 * protocol.Grace)
			if running := hosts[1].Processes(); running != 1 || s.Err() != nil {
				t.Fatalf("after member %d hung, %d processes run, and the session has ended with %v", suspect, running, s.Err())
			}
		}
		nodes.Kill(0)
		time.Sleep(time.Second)
		if running := hosts[1].Processes(); running != 0 {
			t.Errorf("%d processes run after their caller was killed", running)
		}
	})
}

func (discard) Waits() {}
