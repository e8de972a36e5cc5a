package cluster

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"
)

const (
	// maxFrame has room for a frame at the default MTU. The kernel segments larger ones for a TAP device.
	maxFrame = 2 << 10
	// maxInFlight bounds the frames of one direction. It holds 100 ms of a gigabit link.
	maxInFlight = 8 << 10
)

// Path describes a long or lossy link.
type Path struct {
	RoundTrip time.Duration
	Loss      float64 // the share of frames that are lost in each direction
}

// wire carries frames between two TAP devices. Unlike netem, that works with every kernel.
type wire struct {
	ends    []*os.File
	copying sync.WaitGroup
}

// impair leads a host's link through a wire. It takes the isolated bridge, so Part and Heal no longer work.
func (n *namespaces) impair(host int, p Path) error {
	if err := n.Part([]int{host}); err != nil {
		return err
	}
	for _, bridge := range []string{n.isolatedBridge(), n.bridge()} {
		name := bridge + "t"
		end, err := openTAP(name)
		if err != nil {
			return fmt.Errorf("creating a TAP device: %w", err)
		}
		n.wire.ends = append(n.wire.ends, end)
		if err := ip("link", "set", name, "master", bridge, "up"); err != nil {
			return err
		}
	}
	n.wire.carry(n.wire.ends[0], n.wire.ends[1], p)
	n.wire.carry(n.wire.ends[1], n.wire.ends[0], p)
	return nil
}

// carry starts to copy the frames of one direction.
func (w *wire) carry(from, to *os.File, p Path) {
	type delayed struct {
		frame []byte
		due   time.Time
	}
	inFlight := make(chan delayed, maxInFlight)
	w.copying.Go(func() {
		defer close(inFlight)
		buf := make([]byte, maxFrame)
		for {
			size, err := from.Read(buf)
			if err != nil {
				return
			}
			if rand.Float64() >= p.Loss {
				inFlight <- delayed{bytes.Clone(buf[:size]), time.Now().Add(p.RoundTrip / 2)}
			}
		}
	})
	w.copying.Go(func() {
		for d := range inFlight {
			time.Sleep(time.Until(d.due))
			_, _ = to.Write(d.frame) // it fails only while the network is removed
		}
	})
}

// close removes the devices, if there are any.
func (w *wire) close() {
	for _, end := range w.ends {
		end.Close()
	}
	w.copying.Wait()
}
