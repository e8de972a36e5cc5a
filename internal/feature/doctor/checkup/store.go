package checkup

import (
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Store describes the node's block store and its disk.
type Store struct {
	Dir    string
	Disk   disk.Space
	Err    error // error from writing to Dir or querying its free space
	Full   error // why the store accepts no more blocks, or nil
	Blocks int64
	Bytes  int64 // total size of the blocks
	Files  uint64
	// Need is the most files and connections that the node may open at once, or 0 if unknown.
	Need uint64
}

// lowSpace is the threshold of the free space warning. It fits the inputs, shuffles and results of
// a medium-sized job.
const lowSpace = 1 << 30

// space checks that the store is writable and has free space.
func space(s Store) []Finding {
	const free = "free some space, or start a node with --dir on another disk; the stored data is intact"
	holds := ""
	if s.Blocks > 0 || s.Bytes > 0 {
		holds = fmt.Sprintf("; the store holds %s in %s", quantity.FormatBytes(s.Bytes), count(int(s.Blocks), "block"))
		if s.Disk.Total > 0 {
			holds += fmt.Sprintf(", %.1f %% of the disk", 100*float64(s.Bytes)/float64(s.Disk.Total))
		}
	}
	full := s.Full
	if err := storage.DiskError(s.Err); full == nil && errors.Is(err, storage.ErrFull) { // a stopped node reports a full disk only through Err
		full = err
	}
	switch {
	case full != nil:
		return []Finding{problem("disk", Bad, full.Error()+holds, free)}
	case s.Err != nil:
		return []Finding{problem("disk", Bad, s.Err.Error(), "make "+s.Dir+" writable for the user who runs the node, or choose another --dir")}
	case s.Disk.Total > 0 && s.Disk.Free < lowSpace:
		return []Finding{problem("disk", Warn, fmt.Sprintf("%s of %s free in %s%s",
			quantity.FormatBytes(s.Disk.Free), quantity.FormatBytes(s.Disk.Total), s.Dir, holds), free)}
	case s.Disk.Total == 0:
		return []Finding{ok("disk", "%s is writable%s", s.Dir, holds)}
	}
	return []Finding{ok("disk", "%s of %s free%s", quantity.FormatBytes(s.Disk.Free), quantity.FormatBytes(s.Disk.Total), holds)}
}

// files checks the open file limit against the node's needs.
func files(s Store) []Finding {
	if s.Files == 0 || s.Need == 0 {
		return nil
	}
	if s.Files < s.Need {
		return []Finding{problem("files", Warn, fmt.Sprintf("the open file limit is %d, but the node may need %d", s.Files, s.Need),
			fmt.Sprintf("raise the limit before starting the node (ulimit -n %d), or set LimitNOFILE= in its service", s.Need))}
	}
	return []Finding{ok("files", "the open file limit is %d; the node needs up to %d", s.Files, s.Need)}
}

// onEveryNode reports whether every live node already has a copy, so that no more can be made.
func onEveryNode(s api.Short) bool {
	return s.Keeping < protocol.DefaultCopies && s.Copies >= s.Keeping
}

// copies reports under-replicated content. Lost is the number of dead members. A single copy is a
// warning if this node is the last survivor, because the data then depends on one disk.
func copies(s api.Short, lost int) []Finding {
	switch {
	case s.Text() == "":
		return nil
	case onEveryNode(s) && (s.Copies > 1 || lost == 0):
		return []Finding{ok("copies", "%s; %s", s.Text(), s.Hint())}
	}
	return []Finding{problem("copies", Warn, s.Text(), s.Hint())}
}
