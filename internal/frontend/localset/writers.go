package localset

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

// history is what a Reader has seen of a file that changes.
type history struct {
	size      int64 // the latest
	hasGrown  bool
	rewritten bool // so it is no log
}

func (r *Reader) historyOf(path string) *history {
	if r.changing == nil {
		r.changing = map[string]*history{}
	}
	if r.changing[path] == nil {
		r.changing[path] = &history{}
	}
	return r.changing[path]
}

// note records a size of the file.
func (h *history) note(size int64) {
	if size < h.size {
		h.rewritten = true
	}
	h.size = size
}

func hasStamp(f *os.File, stamp filetree.Stamp) bool {
	info, err := f.Stat()
	return err == nil && filetree.StampOf(info) == stamp
}

// awaitQuiet waits until a file's last change is quietTime old, or it changes again.
func (r *Reader) awaitQuiet(f *os.File, stamp filetree.Stamp) {
	left := min(quietTime-time.Since(time.Unix(0, stamp.Changed)), quietTime)
	if stamp.Size == 0 { // a truncation sets the times only when it ends
		left = quietTime
	}
	for ; left > 0 && r.waited < maxWait && hasStamp(f, stamp); left -= filetree.Tick {
		time.Sleep(filetree.Tick)
		r.waited += filetree.Tick
	}
	// On ext4 and others, this takes the file's lock, and so waits for a write or a truncation that has stalled.
	_, _ = f.Seek(0, unix.SEEK_HOLE)
}

// watch observes a file that has grown for quietTime, to see whether it does anything else.
func (r *Reader) watch(f *os.File, h *history) {
	var modified time.Time
	inPlace := 0
	for left := quietTime; !h.rewritten; left -= filetree.Tick {
		info, err := f.Stat()
		if err != nil {
			return // the next read reports it
		}
		if !modified.IsZero() && !info.ModTime().Equal(modified) && info.Size() == h.size {
			inPlace++
		}
		if inPlace > 1 { // one may be an append, which sets the time before the size
			h.rewritten = true
		}
		modified = info.ModTime()
		h.note(info.Size())

		if left <= 0 || r.waited >= maxWait {
			return
		}
		time.Sleep(filetree.Tick)
		r.waited += filetree.Tick
	}
}
