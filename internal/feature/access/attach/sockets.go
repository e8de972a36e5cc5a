package attach

import (
	"fmt"
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// ownSockets finds the sockets that the descendants of this process have open.
type ownSockets struct {
	mu   sync.Mutex
	last string // the descriptor in /proc at which the last one was found
}

// lacks reports whether no descendant has the socket with an inode open.
func (o *ownSockets) lacks(inode uint32) bool {
	name := fmt.Sprintf("socket:[%d]", inode)
	leadsThere := func(descriptor string) bool {
		target, _ := os.Readlink(descriptor) // it may have been closed
		return target == name
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if leadsThere(o.last) {
		return false
	}
	for descriptor := range descriptors {
		if leadsThere(descriptor) {
			o.last = descriptor
			return false
		}
	}
	return true
}

// ownInodes returns the inodes of all sockets that a descendant has open.
func ownInodes() map[uint32]bool {
	inodes := map[uint32]bool{}
	for descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // it may have been closed
		var inode uint32
		if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err == nil {
			inodes[inode] = true
		}
	}
	return inodes
}

// descriptors yields the path in /proc of each descriptor of each descendant.
func descriptors(yield func(string) bool) {
	for _, p := range proc.Descendants(os.Getpid()) {
		entries, _ := os.ReadDir(proc.Path(p.PID, "fd")) // it may have exited
		for _, e := range entries {
			if !yield(proc.Path(p.PID, "fd/"+e.Name())) {
				return
			}
		}
	}
}
