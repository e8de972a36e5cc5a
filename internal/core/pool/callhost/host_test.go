package callhost

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// TestHostListsTheFirstPoolProtocol guards the releases ae114bf3 and f4779dd9, which send no calls to a node that
// lacks it.
func TestHostListsTheFirstPoolProtocol(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 2, Setup: func(m *clustertest.Member) {
			New(Config{Cluster: m.Cluster, Group: m.Group})
		}})
		time.Sleep(time.Second) // the members identify each other
		listed, err := mesh.Member(0).Host.Peerstore().SupportsProtocols(mesh.ID(1), protocol.PoolProtocol, protocol.PoolProtocol2)
		if err != nil || len(listed) != 2 {
			t.Errorf("the host lists %v, %v", listed, err)
		}
	})
}
