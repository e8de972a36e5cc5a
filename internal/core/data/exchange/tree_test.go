package exchange

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestForwardsWhileDownloading requests a file from a node that is still receiving it. The first
// block must arrive before the source has sent the second.
func TestForwardsWhileDownloading(t *testing.T) {
	first, second := noise(1, mib), noise(2, mib)
	c1, c2 := protocol.NewCID(protocol.CodecRaw, first), protocol.NewCID(protocol.CodecRaw, second)
	goOn := make(chan struct{})
	source := liar(t, func(s network.Stream) {
		sendBlock(s, c1, first)
		select {
		case <-goOn:
			sendBlock(s, c2, second)
			_ = writeHeader(s, header{Kind: respEnd})
		case <-time.After(testTimeout):
		}
	})
	middle, last := newNode(t), newNode(t)
	ctx := timely(t)
	errs := make(chan error, 2)
	go func() { errs <- middle.x.FetchBlocks(ctx, []protocol.CID{c1, c2}, middle.knows(source)) }()
	for !has(t, middle, c1) {
		time.Sleep(time.Millisecond)
	}
	go func() { errs <- last.x.FetchBlocks(ctx, []protocol.CID{c1, c2}, last.knows(middle)) }()
	for !has(t, last, c1) && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	close(goOn)
	ok(t, <-errs)
	ok(t, <-errs)
	if !has(t, last, c2) {
		t.Error("the last node lacks the second block")
	}
}

func has(t *testing.T, n *node, c protocol.CID) bool {
	t.Helper()
	here, err := n.store.Has(t.Context(), c)
	ok(t, err)
	return here
}

// TestRedirects checks that a source at its fanout redirects the next client to its recipients, and
// serves the client itself if they cannot help.
func TestRedirects(t *testing.T) {
	for name, helpful := range map[string]bool{"they have it": true, "they lack it": false} {
		source, below, asker := newNode(t), newNode(t), newNode(t)
		content := noise(3, 3*mib)
		root := source.add(t, content)
		ctx := timely(t)
		missing, err := source.store.Missing(ctx, root, 1)
		ok(t, err)
		if len(missing) > 0 {
			t.Fatal("the source lacks what it added")
		}
		if helpful {
			below.add(t, content)
		}
		// Pretend that the source is sending to two peers, one of which does not exist.
		gone := newHost(t)
		first := firstLeaf(t, source, root)
		for _, id := range []peer.ID{gone.ID(), below.ID()} {
			if joined, _ := source.x.trees.enter([]protocol.CID{first}, id, time.Now()); joined == nil {
				t.Fatal("the source sends it to fewer")
			}
		}
		if helpful { // so that only the recipient can supply it
			ok(t, source.store.Delete(ctx, first))
		}
		sources := asker.knows(source)
		asker.knows(below)
		ok(t, asker.x.FetchDAG(ctx, root, sources))
		if !bytes.Equal(asker.read(t, root), content) {
			t.Errorf("%s: the bytes differ", name)
		}
	}
}

// firstLeaf returns the first block that a file links to.
func firstLeaf(t *testing.T, n *node, root protocol.CID) protocol.CID {
	t.Helper()
	empty := newNode(t)
	data, err := n.store.Get(t.Context(), root)
	ok(t, err)
	ok(t, empty.store.Put(t.Context(), root, data))
	missing, err := empty.store.Missing(t.Context(), root, 1)
	ok(t, err)
	return missing[0]
}

// TestTree checks which peers are admitted and which are listed in redirects.
func TestTree(t *testing.T) {
	now := time.Unix(1000, 0)
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	ts := trees{by: map[protocol.CID]*tree{}}
	enter := func(p peer.ID) []peer.ID {
		joined, others := ts.enter([]protocol.CID{c}, p, now)
		if (joined == nil) == (others == nil) {
			t.Fatalf("%s: joined %v, named %v", p, joined, others)
		}
		return others
	}
	if enter("a") != nil || enter("b") != nil || enter("a") != nil {
		t.Error("the first two are not let in")
	}
	if got := enter("c"); len(got) != 2 {
		t.Errorf("the third peer is redirected to %v", got)
	}
	one, two := enter("d"), enter("e")
	if len(one) != 2 || len(two) != 2 || one[0] == two[0] {
		t.Errorf("all are sent to the same: %v, %v", one, two)
	}
	ts.leave(ts.by[c], "a", true, now)
	ts.leave(ts.by[c], "a", true, now)
	if enter("f") != nil {
		t.Error("no peer is admitted after one has left")
	}
	if got := enter("g"); len(got) != 3 { // a has it
		t.Errorf("the fourth peer is redirected to %v", got)
	}
	ts.leave(ts.by[c], "b", false, now)
	if enter("g") != nil {
		t.Error("no peer is admitted after a failure")
	}
	if got := enter("h"); len(got) != 3 { // a, f and g
		t.Errorf("who failed is named: %v", got)
	}
	now = now.Add(childTTL + time.Second)
	if got := enter("h"); len(got) != 2 {
		t.Errorf("who had it long ago is named: %v", got)
	}
	ts.leave(ts.by[c], "f", true, now)
	ts.leave(ts.by[c], "g", true, now)
	if ts.find(nil, now.Add(2*childTTL)); len(ts.by) != 0 {
		t.Error("an expired tree is remembered")
	}
}

// TestNoCircularWait makes three nodes ask each other for a block that none has. They must all fail
// without relying on the idle timeout.
func TestNoCircularWait(t *testing.T) {
	nodes := []*node{newNode(t), newNode(t), newNode(t)}
	for _, n := range nodes {
		n.x.idle = time.Hour
	}
	ctx := timely(t)
	for round := range uint64(8) { // the fetches do not always overlap
		c := protocol.NewCID(protocol.CodecRaw, noise(round, mib))
		errs := make(chan error, len(nodes))
		for i, n := range nodes {
			sources := n.knows(nodes[(i+1)%len(nodes)])
			go func() { errs <- n.x.FetchBlocks(ctx, []protocol.CID{c}, sources) }()
		}
		for range nodes {
			if err := <-errs; !errors.Is(err, ErrUnavailable) || ctx.Err() != nil {
				t.Fatalf("got %v, want ErrUnavailable", err)
			}
		}
	}
}

// TestGuessDoesNotWait asks a node whose own download has not started, and then a holder.
func TestGuessDoesNotWait(t *testing.T) {
	ctx, block := timely(t), noise(1, 100)
	wanted := []protocol.CID{protocol.NewCID(protocol.CodecRaw, block)}
	asked, answer := make(chan struct{}), make(chan struct{})
	source := liar(t, func(s network.Stream) {
		close(asked)
		<-answer
		sendBlock(s, wanted[0], block)
		_ = writeHeader(s, header{Kind: respEnd})
	})
	middle, holder, last := newNode(t), newNode(t), newNode(t)
	ok(t, holder.x.store.Put(ctx, wanted[0], block))
	done := make(chan error, 1)
	go func() { done <- middle.x.FetchBlocks(ctx, wanted, middle.knows(source)) }()
	<-asked
	d := middle.x.incoming(wanted[0], "", forUse)
	d.mu.Lock()
	d.lastProgress = time.Now().Add(time.Hour) // so that a wait would outlast the test
	d.mu.Unlock()
	err := last.x.FetchBlocks(ctx, wanted, append(last.knows(middle), last.knows(holder)...))
	close(answer)
	ok(t, err)
	ok(t, <-done)
}

// TestSlowRelayIsSkipped redirects a client to a peer that has the block.
func TestSlowRelayIsSkipped(t *testing.T) {
	for relayRate, wantUsed := range map[float64]bool{0: true, 50e6: true, 1e6: false} {
		source, n, data := newNode(t), newNode(t), noise(1, 100)
		c := source.add(t, data)
		var used atomic.Bool
		relay := liar(t, func(s network.Stream) {
			used.Store(true)
			sendBlock(s, c, data)
			_ = writeHeader(s, header{Kind: respEnd})
		})
		ids := n.knows(source, relay)
		n.x.link(ids[0]).in, n.x.link(ids[1]).in = estimate{100e6, time.Now()}, estimate{relayRate, time.Now()}
		_, err := n.x.followRedirects(timely(t), ids[0], request{Kind: reqBlocks, CIDs: []protocol.CID{c}}, ids[1:], n.store.Put)
		if err != nil || !has(t, n, c) || used.Load() != wantUsed {
			t.Errorf("a relay at %.0f bytes per second: used %t, error %v", relayRate, used.Load(), err)
		}
	}
}
