package register

import (
	"maps"
	"sync"
	"time"
)

// deletionMemory is how long a node reports that it has deleted a record. It exceeds the life of a
// Deletion, and of the requests that an Upkeep has sent meanwhile.
const deletionMemory = time.Minute

// deletions remembers the records that this node has recently deleted, at most maxRegisters of them. It is
// only a hint: without it, a move may create a record that a later upkeep removes again.
type deletions struct {
	mu sync.Mutex
	at map[string]time.Time // by token
}

func (d *deletions) add(now time.Time, token string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at == nil {
		d.at = map[string]time.Time{}
	}
	maps.DeleteFunc(d.at, func(_ string, at time.Time) bool { return now.Sub(at) >= deletionMemory })
	if len(d.at) < maxRegisters {
		d.at[token] = now
	}
}

func (d *deletions) has(now time.Time, token string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, deleted := d.at[token]
	return deleted && now.Sub(at) < deletionMemory
}
