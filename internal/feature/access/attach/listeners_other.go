//go:build !linux

package attach

import (
	"errors"
	"fmt"
	"net/netip"
)

// ProbeListeners fails on this platform.
func ProbeListeners() error {
	return errors.New("ports need Linux, which tells a task's listeners from the machine's")
}

func listenersAt(netip.AddrPort) ([]uint32, error) {
	return nil, fmt.Errorf("%w: %w", ErrUnsupported, ProbeListeners())
}

func listenersOn([]netip.Addr) (map[uint32]int, error) {
	return nil, fmt.Errorf("%w: %w", ErrUnsupported, ProbeListeners())
}
