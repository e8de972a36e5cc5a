package storage

import (
	"maps"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// lostSet is a durable set of at most MaxLost blocks. It is safe for concurrent use.
type lostSet struct {
	save    func(c protocol.CID, lost bool)
	changed chan struct{}

	mu     sync.Mutex // also orders the calls of save
	blocks map[protocol.CID]bool
}

// newLostSet returns a set that has the saved blocks, and passes each change to save.
func newLostSet(saved []protocol.CID, save func(c protocol.CID, lost bool)) *lostSet {
	l := &lostSet{save: save, changed: make(chan struct{}, 1), blocks: map[protocol.CID]bool{}}
	for _, c := range saved {
		l.blocks[c] = true
	}
	return l
}

// List returns the blocks, in no particular order.
func (l *lostSet) List() []protocol.CID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.blocks))
}

// Changed returns a channel that has a value after the set has changed.
func (l *lostSet) Changed() <-chan struct{} { return l.changed }

// Add adds a block, unless the set is full.
func (l *lostSet) Add(c protocol.CID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.blocks) < MaxLost {
		l.blocks[c] = true
		l.commit(c)
	}
}

// Remove removes a block, and reports whether it was in the set.
func (l *lostSet) Remove(c protocol.CID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.blocks[c] {
		return false
	}
	delete(l.blocks, c)
	l.commit(c)
	return true
}

func (l *lostSet) commit(c protocol.CID) {
	l.save(c, l.blocks[c])
	select {
	case l.changed <- struct{}{}:
	default:
	}
}
