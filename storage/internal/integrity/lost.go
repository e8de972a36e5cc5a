package integrity

import (
	"maps"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// MaxLost bounds the blocks in a Lost.
const MaxLost = 1 << 16

// Lost is a durable set of blocks.
type Lost struct {
	save    func(c protocol.CID, lost bool)
	changed chan struct{}

	mu     sync.Mutex // also orders the calls of save
	blocks map[protocol.CID]bool
}

// NewLost returns a set that has the saved blocks, and passes each change to save.
func NewLost(saved []protocol.CID, save func(c protocol.CID, lost bool)) *Lost {
	l := &Lost{save: save, changed: make(chan struct{}, 1), blocks: map[protocol.CID]bool{}}
	for _, c := range saved {
		l.blocks[c] = true
	}
	return l
}

// List returns the blocks, in no particular order.
func (l *Lost) List() []protocol.CID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.blocks))
}

// Changed returns a channel that has a value after the set has changed.
func (l *Lost) Changed() <-chan struct{} { return l.changed }

// Add adds a block, unless the set is full.
func (l *Lost) Add(c protocol.CID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.blocks) < MaxLost {
		l.blocks[c] = true
		l.commit(c)
	}
}

// Remove removes a block, and reports whether it was in the set.
func (l *Lost) Remove(c protocol.CID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.blocks[c] {
		return false
	}
	delete(l.blocks, c)
	l.commit(c)
	return true
}

func (l *Lost) commit(c protocol.CID) {
	l.save(c, l.blocks[c])
	select {
	case l.changed <- struct{}{}:
	default:
	}
}
