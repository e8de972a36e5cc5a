package webui

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
)

// hanging is a Node whose Status blocks until hold is closed.
type hanging struct {
	*fakeNode
	hold chan struct{}
}

func (h *hanging) Status(ctx context.Context) (api.Status, error) {
	if h.hold != nil {
		select {
		case <-h.hold:
		case <-ctx.Done():
			return api.Status{}, ctx.Err()
		}
	}
	return h.fakeNode.Status(ctx)
}

// TestHanging checks that the page soon reports a hung node and keeps showing the last data.
func TestHanging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &hanging{fakeNode: newFakeNode(t)}
		s := newServer(n, NewPass())
		defer s.querier.close()
		look := func() meshView {
			t.Helper()
			v, err := s.mesh(httptest.NewRequest("GET", "/api/mesh", nil))
			ok(t, err)
			return v.(meshView)
		}
		equal(t, "at first", look().Silent, "")
		n.hold = make(chan struct{})
		time.Sleep(membersInterval)
		equal(t, "at once", look().Silent, "")
		time.Sleep(unresponsiveAfter)
		if v := look(); !strings.HasPrefix(v.Silent, "The node has not responded for 2 s") || len(v.Peers) == 0 {
			t.Errorf("for a hung node the page says %q, and shows %d nodes", v.Silent, len(v.Peers))
		}
		close(n.hold)
		synctest.Wait()
		equal(t, "when it answers again", look().Silent, "")
	})
}
