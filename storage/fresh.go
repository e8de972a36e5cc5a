package storage

import (
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// freshBytes bounds one generation of fresh blocks, each counted with freshEntry bytes
	// beside its own.
	freshBytes = 1 << 20
	freshEntry = 96
)

// fresh are the small blocks that were last written together. They are results of tasks,
// which the next stage reads a moment later, and the database takes longer to find one than
// its task took. There are two generations, and the older goes as a whole.
type fresh struct {
	mu         sync.Mutex
	young, old map[protocol.CID]string
	bytes      int // of young
	forget     *time.Timer
}

func (f *fresh) get(c protocol.CID) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	data, known := f.young[c]
	if !known {
		data, known = f.old[c]
	}
	return []byte(data), known
}

// put notes blocks that the database has. Its caller keeps others from removing them.
func (f *fresh) put(blocks []Block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blocks {
		if f.young == nil || f.bytes >= freshBytes {
			f.young, f.old, f.bytes = make(map[protocol.CID]string, len(f.young)), f.young, 0
		}
		f.young[b.CID] = string(b.Data)
		f.bytes += freshEntry + len(b.Data)
	}
	if f.forget == nil {
		f.forget = time.AfterFunc(recentFor, f.clear)
	}
	f.forget.Reset(recentFor)
}

func (f *fresh) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.young, f.old = nil, nil
}
