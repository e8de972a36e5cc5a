package entries

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// TestBatching writes and reads many entries concurrently. A current node must get few RPCs, and a
// node of an earlier release, which refuses batches, must get the requests one by one.
func TestBatching(t *testing.T) {
	older := func(e *Entries, w *rpc.Wire) {
		rpc.Handle(w, protocol.LookCall, answering(e.server.look))
		rpc.Handle(w, protocol.PromiseCall, answering(e.server.promise))
		rpc.Handle(w, protocol.KeepCall, answering(e.server.keep))
	}
	for _, c := range []struct {
		name   string
		handle func(*Entries, *rpc.Wire)
		most   int64 // RPCs allowed per name
	}{{"current release", (*Entries).Handle, 0}, {"earlier release", older, 4}} {
		t.Run(c.name, func(t *testing.T) {
			var replica peer.ID
			here, a := withReplica(t, &replica)
			there, b := withReplicaAndRPCs(t, &replica, c.handle)
			replica = b.ID()
			if err := a.Connect(t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); err != nil {
				t.Fatal(err)
			}
			const names = 150
			name := func(i int) protocol.EntryName {
				return protocol.EntryName{Space: protocol.SpaceValues, Key: fmt.Sprintf("/%d/%d", i%7, i)}
			}
			text := func(i int) string { return strings.Repeat(fmt.Sprint(i, " "), 1+i%2*9000) } // half of them are long
			refused := errors.New("rejected by the test")
			all(names, func(i int) {
				_, err := here.Change(t.Context(), name(i), func(is *protocol.Entry) (*protocol.Entry, error) {
					if i%10 == 9 {
						return nil, refused
					}
					return &protocol.Entry{Value: []byte(text(i))}, nil
				})
				if i%10 == 9 && !errors.Is(err, refused) || i%10 != 9 && err != nil {
					t.Errorf("writing %d: %v", i, err)
				}
			})
			all(names, func(i int) {
				is, err := here.Read(t.Context(), name(i))
				if err != nil || (is == nil) != (i%10 == 9) || is != nil && string(is.Value) != text(i) {
					t.Errorf("reading %d: %+v, %v", i, is, err)
				}
			})
			if n := there.Count(); n != names-names/10 {
				t.Errorf("%d entries are stored, want %d", n, names-names/10)
			}
			sent := here.cfg.Wire.Sent()
			single := sent["look"] + sent["promise"] + sent["keep"]
			t.Logf("sent %v", sent)
			if single > c.most*names+names/10+20 || c.most == 0 && sent["several"] > names/2 { // each released promise has its own RPC
				t.Errorf("%d names took %v", names, sent)
			}
		})
	}
}

// all calls do concurrently for each number below n.
func all(n int, do func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
}
