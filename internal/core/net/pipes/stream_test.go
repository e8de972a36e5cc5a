package pipes

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// cutOff makes member 1 unreachable, and closes its connections as a mesh would.
func cutOff(c *clustertest.Mesh) {
	c.Net.Unplug(1)
	c.SetState(1, view.StateDead)
	time.Sleep(staleAfter)
	_ = c.Member(0).Host.Network().ClosePeer(c.ID(1))
	_ = c.Member(1).Host.Network().ClosePeer(c.ID(0))
}

func reconnect(t *testing.T, c *clustertest.Mesh) {
	c.Net.Plug(1)
	h := c.Member(1).Host
	h.Network().(*swarm.Swarm).Backoff().Clear(c.ID(0))
	if err := h.Connect(t.Context(), peer.AddrInfo{ID: c.ID(0), Addrs: c.Member(0).Host.Addrs()}); err != nil {
		t.Fatal(err)
	}
	c.SetState(1, view.StateAlive)
}

func TestPipeSurvivesOutages(t *testing.T) {
	for offering := range 2 {
		clustertest.Run(t, func(t *testing.T) {
			s, c := start(t)
			_, near, far := connect(t, s[offering], s[1-offering])
			want := make([]byte, 600_000)
			_, _ = rand.NewChaCha8([32]byte{}).Read(want)
			var wg sync.WaitGroup
			for _, end := range []Stream{near.(Stream), far.(Stream)} {
				wg.Go(func() {
					for rest := want; len(rest) > 0; rest = rest[5000:] {
						if _, err := end.Write(rest[:5000]); err != nil {
							t.Error(err)
							return
						}
						time.Sleep(time.Second)
					}
					_ = end.CloseWrite()
				})
				wg.Go(func() {
					if got, err := io.ReadAll(end); err != nil || !bytes.Equal(got, want) {
						t.Errorf("read %d bytes of %d: %v", len(got), len(want), err)
					}
				})
			}
			for range 2 {
				time.Sleep(3 * time.Second)
				cutOff(c)
				time.Sleep(time.Minute - staleAfter)
				reconnect(t, c)
			}
			wg.Wait()
		})
	}
}

func TestPipeEndsOnEvidenceOrAfterTheGrace(t *testing.T) {
	for name, c := range map[string]struct {
		fault       func(*testing.T, *clustertest.Mesh, Stream)
		least, most time.Duration
	}{
		"killed":  {fault: func(_ *testing.T, c *clustertest.Mesh, _ Stream) { c.Kill(1) }, most: time.Second},
		"aborted": {fault: func(_ *testing.T, _ *clustertest.Mesh, far Stream) { far.Abort() }, most: time.Second},
		"cut off": {func(_ *testing.T, c *clustertest.Mesh, _ Stream) { cutOff(c) }, protocol.Grace, protocol.Grace + 2*staleAfter},
		"aborted in an outage": {fault: func(t *testing.T, c *clustertest.Mesh, far Stream) {
			cutOff(c)
			far.Abort()
			reconnect(t, c)
		}, most: 2 * staleAfter},
	} {
		for offering := range 2 {
			clustertest.Run(t, func(t *testing.T) {
				s, mesh := start(t)
				_, offered, joined := connect(t, s[offering], s[1-offering])
				ends := []io.ReadWriteCloser{offered, joined}
				near, far := ends[offering], ends[1-offering]
				began := time.Now()
				c.fault(t, mesh, far.(Stream))
				_, err := io.ReadAll(near)
				if took := time.Since(began); !errors.Is(err, ErrLost) || took < c.least || took > c.most {
					t.Errorf("%s, offered by member %d: %v after %v", name, offering, err, took)
				}
			})
		}
	}
}
