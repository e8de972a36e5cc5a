package checkup

import (
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/internal/doctor/machine"
	"github.com/meshnode/meshnode/storage"
)

// Store is what there is of the node's store and its disk.
type Store struct {
	Dir    string
	Disk   machine.Disk
	Err    error // writing there, or asking for the room, failed
	Full   error // the store takes no more blocks
	Blocks int64
	Bytes  int64 // of blocks
	Files  uint64
	// Need is how many files and connections the node may have open at once; 0
	// when that is not known.
	Need uint64
}

// lowRoom is when to free some space: the inputs, shuffles and results of one
// middling job fit.
const lowRoom = 1 << 30

// disk tells whether the node can keep what it is given.
func disk(s Store) []Finding {
	const free = "free some space there, or start a node with --dir on another disk; what it has stored stays"
	holds := ""
	if s.Blocks > 0 || s.Bytes > 0 {
		holds = fmt.Sprintf("; the store holds %s in %s", size(s.Bytes), count(int(s.Blocks), "block"))
		if s.Disk.Total > 0 {
			holds += fmt.Sprintf(", %.1f %% of the disk", 100*float64(s.Bytes)/float64(s.Disk.Total))
		}
	}
	full := s.Full
	if err := storage.DiskError(s.Err); full == nil && errors.Is(err, storage.ErrFull) { // of a node that does not run
		full = err
	}
	switch {
	case full != nil:
		return []Finding{trouble("disk", Bad, full.Error()+holds, free)}
	case s.Err != nil:
		return []Finding{trouble("disk", Bad, s.Err.Error(), "make "+s.Dir+" writable for the user who runs the node, or choose another --dir")}
	case s.Disk.Total > 0 && s.Disk.Free < lowRoom:
		return []Finding{trouble("disk", Warn, fmt.Sprintf("%s of %s free in %s%s", size(s.Disk.Free), size(s.Disk.Total), s.Dir, holds), free)}
	case s.Disk.Total == 0:
		return []Finding{ok("disk", "%s can be written%s", s.Dir, holds)}
	}
	return []Finding{ok("disk", "%s of %s free%s", size(s.Disk.Free), size(s.Disk.Total), holds)}
}

// files tells whether the node may open as many files and connections as it may
// need.
func files(s Store) []Finding {
	if s.Files == 0 || s.Need == 0 {
		return nil
	}
	if s.Files < s.Need {
		return []Finding{trouble("files", Warn, fmt.Sprintf("the node may have %d files and connections open, and may need %d", s.Files, s.Need),
			fmt.Sprintf("raise the limit where the node is started (ulimit -n %d), or LimitNOFILE= of its service", s.Need))}
	}
	return []Finding{ok("files", "up to %d files and connections, of which it may need %d", s.Files, s.Need)}
}
