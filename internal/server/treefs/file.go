package treefs

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
)

// file is a file that somebody has open here. All who do share it.
type file struct {
	t      *FS
	number uint64

	// Guarded by t.mu.
	path    string // in the tree
	refs    int    // handles
	writers int    // of which can write

	// saving is held by who puts the file into the tree, moves or removes it: the longest
	// of what is done to one, and taken before content.
	saving sync.Mutex
	// content guards the bytes of the spool.
	content sync.RWMutex

	mu    sync.Mutex // of all below, and never held for long
	info  node.FileInfo
	spool *os.File // nil while the content is that of the tree
	named bool     // it is in the tree, as it is now or was
	gone  bool     // removed, or replaced by another: nobody wants it saved
	// written counts changes of the content, saved is what it was when it was put
	// into the tree.
	written, saved uint64
}

// now is the file's state.
func (f *file) now() (info node.FileInfo, spool *os.File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.info, f.spool
}

func (f *file) readAt(ctx context.Context, p []byte, off int64) (int, error) {
	f.content.RLock()
	info, spool := f.now()
	if spool != nil {
		defer f.content.RUnlock()
		return spool.ReadAt(p, off)
	}
	f.content.RUnlock()
	return f.t.blocks.readAt(ctx, info, p, off)
}

func (f *file) writeAt(ctx context.Context, p []byte, off int64) (int, error) {
	if off < 0 || off > maxSize-int64(len(p)) {
		return 0, fmt.Errorf("writing a file: %w: %d bytes at most", ErrTooLarge, int64(maxSize))
	}
	f.content.Lock()
	defer f.content.Unlock()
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

// changed notes that the content was.
func (f *file) changed(size func(was int64) int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.info.Size = size(f.info.Size)
	f.info.ModTime = time.Now()
	f.written++
}

// spooled returns the spool, with what is in the tree of the file, up to a size. content
// is held.
func (f *file) spooled(ctx context.Context, size int64) (*os.File, error) {
	info, spool := f.now()
	if spool != nil {
		return spool, nil
	}
	spool, err := os.CreateTemp(f.t.spool, "file-")
	if err != nil {
		return nil, fmt.Errorf("making room for what is written: %w", err)
	}
	_ = os.Remove(spool.Name()) // it goes with this process; where it must be closed first, with its folder
	size = min(size, info.Size)
	if size > 0 {
		err = f.t.tree.Read(ctx, info, 0, size, io.NewOffsetWriter(spool, 0))
		if is, serr := spool.Stat(); err == nil && (serr != nil || is.Size() != size) {
			err = shorter(info)
		}
	}
	if err != nil {
		_ = spool.Close() // nobody has it
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spool = spool
	return spool, nil
}

// save puts what was written into the tree, if that was not done yet.
func (f *file) save(ctx context.Context) error {
	f.saving.Lock()
	defer f.saving.Unlock()
	return f.saveHeld(ctx)
}

// copied waits until there are copies of what was put into the tree.
func (f *file) copied(ctx context.Context) error {
	info, _ := f.now()
	if !info.CID.Defined() {
		return nil
	}
	return f.t.tree.Copied(ctx, info.CID)
}

// saveHeld is save for who holds saving.
func (f *file) saveHeld(ctx context.Context) error {
	f.content.RLock()
	defer f.content.RUnlock()
	f.mu.Lock()
	info, spool, written := f.info, f.spool, f.written
	clean := f.gone || written == f.saved
	f.mu.Unlock()
	if clean {
		return nil
	}
	f.t.mu.Lock()
	info.Path = f.path
	f.t.mu.Unlock()
	var content io.Reader = strings.NewReader("")
	if spool != nil {
		content = io.NewSectionReader(spool, 0, info.Size)
	}
	is, err := f.t.tree.WriteHere(ctx, info, content)
	f.t.known.forget(info.Path)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.named, f.saved = true, written
	f.info.CID, f.info.Copies, f.info.By = is.CID, is.Copies, is.By
	return nil
}

// settle lets the spool go when all of it is in the tree, and nobody writes any more.
func (f *file) settle() {
	f.content.Lock()
	defer f.content.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spool != nil && f.written == f.saved && !f.gone {
		_ = f.spool.Close() // what it held is in the tree
		f.spool = nil
	}
}

// drop lets go what the file has of this machine.
func (f *file) drop() {
	f.content.Lock()
	defer f.content.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spool != nil {
		_ = f.spool.Close()
		f.spool = nil
	}
}

// unsaved reports whether something was written that the tree does not have.
func (f *file) unsaved() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.gone && f.written != f.saved
}

// isNew reports whether the tree has not been told of the file at all.
func (f *file) isNew() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.gone && !f.named
}

// pending reports whether the file says something that the tree does not: what it says
// then.
func (f *file) pending() (node.FileInfo, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.info, !f.gone && (f.spool != nil || f.written != f.saved)
}

// abandon says that nobody wants the file saved: its path is another's from now on, or
// nobody's.
func (f *file) abandon() {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	f.abandonHeld()
}

// abandonHeld is abandon for who holds t.mu.
func (f *file) abandonHeld() {
	if f.t.files[f.path] == f {
		delete(f.t.files, f.path)
	}
	f.t.known.forget(f.path)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gone = true
}
