//go:build e2e

package exchange

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// lies are dishonest responses to a request for root, a file of two leaves.
func lies(root protocol.CID, node, leaf []byte) map[string]func(network.Stream) {
	raw := protocol.NewCID(protocol.CodecRaw, leaf)
	return map[string]func(network.Stream){
		"wrong bytes": func(s network.Stream) {
			sendBlock(s, root, []byte("something else"))
		},
		"wrong bytes of a leaf": func(s network.Stream) {
			sendBlock(s, root, node)
			sendBlock(s, raw, leaf[1:])
			_ = writeHeader(s, header{Kind: respEnd})
		},
		"a block that nothing links to": func(s network.Stream) {
			other := []byte("advertisement")
			sendBlock(s, protocol.NewCID(protocol.CodecRaw, other), other)
		},
		"the same block for ever": func(s network.Stream) {
			for writeBlock(s, readResult{cid: root, data: node, here: true}) == nil {
			}
		},
		"a huge block": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respBlock, CID: root, Size: 1 << 40})
		},
		"a negative block": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respBlock, CID: root, Size: -1})
		},
		"a huge header": func(s network.Stream) {
			_, _ = s.Write(bytes.Repeat([]byte{0xff}, 8))
		},
		"noise": func(s network.Stream) {
			_, _ = s.Write([]byte("\x05hello world, I am not what you think"))
		},
		"nothing at all": func(s network.Stream) {},
		"a reset":        func(s network.Stream) { _ = s.Reset() },
		"an end without the block": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respEnd})
		},
		"half a block": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respBlock, CID: root, Size: int64(len(node))})
			_, _ = s.Write(node[:len(node)/2])
		},
		"a long excuse": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respFailed, Text: string(make([]byte, 900))})
		},
		"a range": func(s network.Stream) {
			_ = writeHeader(s, header{Kind: respRange, Size: 5})
		},
	}
}

func TestDishonestSourceIsSkipped(t *testing.T) {
	t.Parallel()
	honest := newNode(t)
	data := noise(1, mib+100)
	root := honest.add(t, data)
	node, err := honest.store.Get(t.Context(), root)
	ok(t, err)
	for name, answer := range lies(root, node, data[:mib]) {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			bad := liar(t, answer)
			if err := n.x.FetchDAG(timely(t), root, n.knows(bad)); !errors.Is(err, ErrUnavailable) {
				t.Fatalf("the liar alone: %v", err)
			} else if len(err.Error()) > 1000 {
				t.Fatalf("an error of %d bytes", len(err.Error()))
			}
			ok(t, n.x.FetchDAG(timely(t), root, n.knows(bad, honest)))
			if !bytes.Equal(n.read(t, root), data) {
				t.Fatal("other bytes")
			}
			blocks, _ := n.store.Stats()
			if blocks != 3 {
				t.Fatalf("%d blocks are kept", blocks)
			}
		})
	}
}

// TestSmallBlocksAreVerified fetches more small blocks than one write holds, first from a source that
// corrupts one of them.
func TestSmallBlocksAreVerified(t *testing.T) {
	honest, n := newNode(t), newNode(t)
	var cids []protocol.CID
	for i := range 2*maxSmallBatch + 1 {
		cids = append(cids, honest.add(t, noise(uint64(i), 100)))
	}
	bad := liar(t, func(s network.Stream) {
		sendBlock(s, cids[1], noise(2, 100))
		sendBlock(s, cids[0], noise(0, 100))
		_ = writeHeader(s, header{Kind: respEnd})
	})
	if err := n.x.FetchBlocks(timely(t), cids, n.knows(bad)); !errors.Is(err, ErrUnavailable) || has(t, n, cids[1]) {
		t.Fatalf("fetching from the corrupt source: %v; its block is stored: %v", err, has(t, n, cids[1]))
	}
	ok(t, n.x.FetchBlocks(timely(t), cids, n.knows(bad, honest)))
	for i, c := range cids {
		if !bytes.Equal(n.read(t, c), noise(uint64(i), 100)) {
			t.Errorf("block %d has the wrong content", i)
		}
	}
}

func TestSourceDiesMidway(t *testing.T) {
	t.Parallel()
	honest, n := newNode(t), newNode(t)
	data := noise(5, 6*mib)
	root := honest.add(t, data)
	node, err := honest.store.Get(t.Context(), root)
	ok(t, err)
	dying := liar(t, func(s network.Stream) {
		sendBlock(s, root, node)
		for i := range 3 {
			leaf := data[i*mib:][:mib]
			sendBlock(s, protocol.NewCID(protocol.CodecRaw, leaf), leaf)
		}
		_ = s.Conn().Close()
	})
	ok(t, n.x.FetchDAG(timely(t), root, n.knows(dying, honest)))
	if !bytes.Equal(n.read(t, root), data) {
		t.Fatal("other bytes")
	}
}

func TestRangeOfALiar(t *testing.T) {
	honest, n := newNode(t), newNode(t)
	data := noise(6, 2*mib)
	file := honest.add(t, data)
	bad := liar(t, func(s network.Stream) {
		_ = writeHeader(s, header{Kind: respRange, Size: mib + 10})
		_, _ = s.Write(make([]byte, mib+10))
	})
	short := liar(t, func(s network.Stream) {
		_ = writeHeader(s, header{Kind: respRange, Size: mib + 10})
		_, _ = s.Write(data[5:100])
	})
	want := data[5 : mib+15]
	out := make(bytesAt, len(want))
	ok(t, n.x.FetchRange(timely(t), file, 5, int64(len(want)), sumOf(want), n.knows(bad, short, honest), out))
	if !bytes.Equal(out, want) {
		t.Fatal("other bytes")
	}
}

// TestCancel uses a source that stays silent until it is released.
func TestCancel(t *testing.T) {
	n := newNode(t)
	asked, release := make(chan struct{}, 8), make(chan struct{})
	silent := liar(t, func(s network.Stream) {
		asked <- struct{}{}
		<-release
	})
	defer close(release)
	ctx, cancel := context.WithCancel(timely(t))
	result := make(chan error)
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	go func() { result <- n.x.FetchDAG(ctx, c, n.knows(silent)) }()
	<-asked
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	// Close also cancels a shared fetch.
	go func() { result <- n.x.FetchDAG(timely(t), c, n.knows(silent)) }()
	<-asked
	n.x.Close()
	if err := <-result; !errors.Is(err, ErrClosed) {
		t.Fatalf("got %v", err)
	}
}

func TestSilentSourceTimesOut(t *testing.T) {
	t.Parallel()
	honest, n := newNode(t), newNode(t)
	n.x.idle = 3 * time.Second // enough for the honest source on a busy machine
	root := honest.add(t, []byte("testTimeout"))
	release := make(chan struct{})
	silent := liar(t, func(network.Stream) { <-release })
	defer close(release)
	ok(t, n.x.FetchDAG(timely(t), root, n.knows(silent, honest)))
}

// TestSourceKnownToBeGone checks that a fetch moves on to the next source as soon as a hung one is
// known to be gone.
func TestSourceKnownToBeGone(t *testing.T) {
	honest, n := newNode(t), newNode(t)
	root := honest.add(t, noise(7, 64<<10))
	asked, release := make(chan struct{}), make(chan struct{})
	silent := liar(t, func(network.Stream) {
		close(asked)
		<-release
	})
	defer close(release)
	n.x.idle = time.Hour
	n.x.while = func(ctx context.Context, p peer.ID) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(ctx)
		if p == silent.ID() {
			go func() { <-asked; cancel() }()
		}
		return ctx, cancel
	}
	ok(t, n.x.FetchDAG(timely(t), root, n.knows(silent, honest)))
}

func TestBadRequestsAreRefused(t *testing.T) {
	server, client := newNode(t), newHost(t)
	c := server.add(t, []byte("x"))
	many := make([]protocol.CID, maxWanted+1)
	for i := range many {
		many[i] = c
	}
	for name, frame := range map[string][]byte{
		"no blocks":        protocol.Encode(request{Kind: reqDAG}),
		"too many":         protocol.Encode(request{Kind: reqDAG, CIDs: many}),
		"no name":          protocol.Encode(request{Kind: reqDAG, CIDs: []protocol.CID{""}}),
		"unknown kind":     protocol.Encode(request{Kind: 9, CIDs: []protocol.CID{c}}),
		"overflowing":      protocol.Encode(request{Kind: reqRange, CIDs: []protocol.CID{c}, Offset: 1 << 62, Length: 1 << 62}),
		"a range of two":   protocol.Encode(request{Kind: reqRange, CIDs: []protocol.CID{c, c}}),
		"not CBOR":         []byte("GET / HTTP/1.1"),
		"an empty request": {},
	} {
		client.Peerstore().AddAddrs(server.ID(), server.Addrs(), testTimeout)
		s, err := client.NewStream(timely(t), server.ID(), protocol.BlockProtocol)
		ok(t, err)
		ok(t, protocol.WriteFrame(s, frame))
		if b, err := io.ReadAll(s); err == nil && len(b) > 0 {
			t.Errorf("%s: answered with %d bytes", name, len(b))
		}
		_ = s.Reset()
	}
}

func TestCloseLeavesNothing(t *testing.T) {
	current := goleak.IgnoreCurrent()
	func() {
		s, err := storage.Open(t.TempDir())
		ok(t, err)
		defer s.Close()
		h := newHost(t)
		defer h.Close()
		x := New(Config{Host: h, Store: s})
		x.Start()
		x.Start()
		defer x.Close()
		other := newNode(t)
		c := other.add(t, noise(8, 3*mib))
		h.Peerstore().AddAddrs(other.ID(), other.Addrs(), testTimeout)
		ok(t, x.FetchDAG(timely(t), c, other.knows(other)))
		other.x.Close()
		other.x.Close()
		ok(t, other.Close())
		ok(t, other.store.Close())
	}()
	goleak.VerifyNone(t, current)
}
