package repair

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
)

func TestPendingFollowsPins(t *testing.T) {
	p, root, guards := NewPending(), cidOf("text"), 0
	first, second, user := pins.Pin{CID: root, Path: "/a"}, pins.Pin{CID: root, Path: "/b"}, pins.Pin{CID: root}
	for _, pin := range []pins.Pin{first, second} {
		guards++
		p.Add(pin, 4, func() { guards-- })
	}
	p.Pinned(user)
	done := p.Done(root)
	for _, pin := range []pins.Pin{first, second, user} {
		if got := p.Count(); got == nil || *got != (api.Copying{Files: 1, Bytes: 4}) || guards != 1 {
			t.Fatalf("before the removal of %+v: the queue has %+v, with %d guards", pin, got, guards)
		}
		p.Unpinned(pin)
	}
	select {
	case <-done:
	default:
		t.Error("the channel from Done is still open")
	}
	if p.Count() != nil || p.Done(root) != nil || guards != 0 {
		t.Errorf("without pins, the queue has %+v, with %d guards", p.Count(), guards)
	}
}

func TestPendingCopiesFiles(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		n := r.nodes[0]
		root := n.Write("text")
		n.pending.Add(pins.Pin{CID: cidOf("collected"), Copies: 3}, 9, func() {}) // must not block the other
		n.pending.Add(pins.Pin{CID: root, Copies: 3}, 4, func() {})
		time.Sleep(time.Second)
		r.wantCopies("after a second", root, 3)
		if left := n.pending.Count(); left != nil {
			t.Errorf("the queue still has %+v", left)
		}
	})
}

func TestPendingRetries(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		r.SetRoles(0)
		r.SetRoles(1)
		n := r.nodes[0]
		root := n.Write("text")
		n.pending.Add(pins.Pin{CID: root, Copies: 1}, 4, func() {})
		time.Sleep(3 * retryDelay)
		if n.pending.Count() == nil {
			t.Fatal("the file left the queue although no node could store it")
		}
		r.SetRoles(1, "store")
		time.Sleep(2 * retryDelay)
		if left := n.pending.Count(); left != nil || !r.nodes[1].Holds(root) {
			t.Errorf("the file was not copied; the queue has %+v", left)
		}
	})
}
