package each

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
)

func TestSelectedNodeMayReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reboot = 2 * time.Minute
		s, began := &selection{nodes: []api.Peer{{Name: "attic", State: api.Alive}}}, time.Now()
		listPeers := func(context.Context) ([]api.Peer, error) {
			if since := time.Since(began); since >= reboot && since <= 2*reboot {
				return s.nodes, nil
			}
			return nil, nil
		}
		var stderr strings.Builder
		err := s.watch(t.Context(), listPeers, &stderr)
		if err == nil || !strings.Contains(err.Error(), "attic is offline") || time.Since(began) < 2*reboot+nodeGrace {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		if strings.Count(stderr.String(), "waiting up to 5 minutes") != 2 {
			t.Errorf("the two outages were reported as:\n%s", &stderr)
		}
	})
}
