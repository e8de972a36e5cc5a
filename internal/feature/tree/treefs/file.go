package treefs

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// file is one version of a file, together with the local changes to it. All handles that opened
// that version share it. Changes by other nodes never affect its content.
type file struct {
	t      *FS
	at     *openPath
	number uint64

	opened protocol.CID // the content that must be retained; zero for an empty file
	retain sync.Once

	// Guarded by t.mu.
	refs    int // handles
	writers int // handles that can write

	// saving is held while the file is saved, moved or removed.
	saving sync.Mutex
	// content guards the bytes of the spool, and spoolSize.
	content   sync.RWMutex
	spoolSize int64 // what the spool counts toward Options.SpoolLimit

	mu sync.Mutex // guards the fields below, and is never held for long
	// info.CID is the version that the next save is based on, or zero for a new file.
	info     api.FileInfo
	spool    *os.File // nil until the first write
	gone     bool     // removed, replaced or abandoned: it must not be saved
	lockLost bool     // its changes were made under a lock that was lost: saves fail
	modeSet  bool     // its mode was changed here, and the tree lacks that change
	// draft means that info.CID was written since the file was last opened for writing or locked. It is then
	// an unfinished state of the present save, which the trash must not keep.
	draft bool
	// written counts the changes to the content, and saved is its value at the last save.
	written, saved uint64
}

// state returns the file's state.
func (f *file) state() (info api.FileInfo, spool *os.File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.info, f.spool
}

func (f *file) readAt(ctx context.Context, p []byte, off int64) (int, error) {
	f.content.RLock()
	info, spool := f.state()
	if spool != nil {
		defer f.content.RUnlock()
		return spool.ReadAt(p, off)
	}
	f.content.RUnlock()
	return f.t.blocks.readAt(ctx, info, p, off)
}

func (f *file) writeAt(ctx context.Context, p []byte, off int64) (int, error) {
	f.content.Lock()
	defer f.content.Unlock()
	info, _ := f.state()
	if off == AtEnd {
		off = info.Size
	}
	if off < 0 || off > maxSize-int64(len(p)) {
		return 0, fmt.Errorf("writing a file: %w: %d bytes at most", ErrTooLarge, int64(maxSize))
	}
	if err := f.resize(max(info.Size, off+int64(len(p)))); err != nil {
		return 0, err
	}
	spool, err := f.spooled(ctx, maxSize)
	if err != nil {
		return 0, err
	}
	n, err := spool.WriteAt(p, off)
	f.changed(func(size int64) int64 { return max(size, off+int64(n)) })
	return n, err
}

func (f *file) truncate(ctx context.Context, size int64) error {
	if size < 0 || size > maxSize {
		return fmt.Errorf("truncating a file: %w: %d bytes at most", ErrTooLarge, int64(maxSize))
	}
	f.content.Lock()
	defer f.content.Unlock()
	if err := f.resize(size); err != nil {
		return err
	}
	spool, err := f.spooled(ctx, size)
	if err != nil {
		return err
	}
	if err := spool.Truncate(size); err != nil {
		return err
	}
	f.changed(func(int64) int64 { return size })
	return nil
}

// changed records a change to the content.
func (f *file) changed(size func(was int64) int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.info.Size = size(f.info.Size)
	f.info.ModTime = time.Now()
	f.written++
}

// spooled returns the spool. The first call fills it with up to size bytes of the file's content.
// The caller holds f.content.
func (f *file) spooled(ctx context.Context, size int64) (*os.File, error) {
	info, spool := f.state()
	if spool != nil {
		return spool, nil
	}
	spool, err := os.CreateTemp(f.t.spool, "file-")
	if err != nil {
		return nil, fmt.Errorf("creating a spool file: %w", err)
	}
	_ = os.Remove(spool.Name()) // if this fails, it is removed with its directory
	size = min(size, info.Size)
	if size > 0 {
		err = f.t.tree.Read(ctx, info, 0, size, io.NewOffsetWriter(spool, 0))
		if is, serr := spool.Stat(); err == nil && (serr != nil || is.Size() != size) {
			err = errShortContent(info)
		}
	}
	if err != nil {
		_ = spool.Close() // nothing else refers to it
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spool = spool
	return spool, nil
}

// drop frees the spool.
func (f *file) drop() {
	f.content.Lock()
	defer f.content.Unlock()
	_ = f.resize(0) // only growth can fail
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spool != nil {
		_ = f.spool.Close() // its content is saved or abandoned
		f.spool = nil
	}
}

// pending returns the file's attributes, and whether it has changes that the tree lacks.
func (f *file) pending() (api.FileInfo, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.info, !f.gone && f.written != f.saved
}

// unsaved reports whether the file has changes that the tree lacks.
func (f *file) unsaved() bool {
	_, unsaved := f.pending()
	return unsaved
}

// isNew reports whether the file has never been saved.
func (f *file) isNew() bool {
	info, unsaved := f.pending()
	return unsaved && !info.CID.Defined()
}
