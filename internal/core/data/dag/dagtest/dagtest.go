// Package dagtest provides an in-memory block store and test data for the packages under ipld.
package dagtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// Errors that a Memory returns.
var (
	ErrNotFound = errors.New("not in this store")
	ErrMismatch = errors.New("the data does not match the CID")
)

// Memory is an in-memory block store. Its methods are safe for concurrent use, and a test may use
// its fields while no call is in progress.
type Memory struct {
	mu     sync.Mutex
	Blocks map[protocol.CID][]byte
	Gets   []protocol.CID // every CID passed to Get, in order
}

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{Blocks: map[protocol.CID][]byte{}} }

// Get implements dag.Getter.
func (m *Memory) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Gets = append(m.Gets, c)
	if b, ok := m.Blocks[c]; ok {
		return b, ctx.Err()
	}
	return nil, fmt.Errorf("block %s: %w", c, ErrNotFound)
}

// Add implements dag.Adder.
func (m *Memory) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	if len(data) > protocol.MaxBlock {
		return "", protocol.ErrTooLarge
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c := protocol.NewCID(codec, data)
	m.Blocks[c] = bytes.Clone(data)
	return c, ctx.Err()
}

// Put implements dag.Putter.
func (m *Memory) Put(ctx context.Context, c protocol.CID, data []byte) error {
	if !c.Verify(data) {
		return fmt.Errorf("block %s: %w", c, ErrMismatch)
	}
	_, err := m.Add(ctx, c.Codec(), data)
	return err
}

// Noise returns n incompressible bytes that depend only on seed.
func Noise(seed uint64, n int) []byte {
	b := make([]byte, n)
	x := seed*2862933555777941757 + 3037000493
	for i := range b {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b[i] = byte(x)
	}
	return b
}
