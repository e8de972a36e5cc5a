package extent

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// Index locates blocks in open files. It exists only in memory. The zero value is empty.
type Index struct {
	mu     sync.RWMutex
	files  map[*File]struct{}
	blocks map[protocol.CID][]Ref // at most one for each file
}

// Owner is the owner of some files of an index. They stay open until it drops them or is closed.
type Owner struct {
	index   *Index
	closed  bool            // guarded by index.mu
	changed context.Context // canceled by fail, with the first change as its cause
	fail    context.CancelCauseFunc
}

// File is an open file of an index.
type File struct {
	*os.File
	Owner   *Owner
	extents []Extent // guarded by the index's mu
}

// Ref is a block in a file.
type Ref struct {
	File *File
	Extent
}

// Read is like Extent.Read, and reports a change to the file's owner.
func (r Ref) Read(buf []byte) ([]byte, error) {
	data, err := r.Extent.Read(r.File.File, buf)
	return data, r.report(err)
}

func (r Ref) report(err error) error {
	if errors.Is(err, ErrChanged) {
		r.File.Owner.fail(err)
	}
	return err
}

// Find returns the references to a block, oldest first.
func (x *Index) Find(c protocol.CID) []Ref {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Clone(x.blocks[c])
}

// Len returns the number of distinct blocks.
func (x *Index) Len() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return len(x.blocks)
}

// Drop closes the files that match, and forgets their blocks.
func (x *Index) Drop(match func(*File) bool) {
	var dropped []*File
	x.mu.Lock()
	for f := range x.files {
		if !match(f) {
			continue
		}
		for _, e := range f.extents {
			if x.blocks[e.CID] = slices.DeleteFunc(x.blocks[e.CID], f.has); len(x.blocks[e.CID]) == 0 {
				delete(x.blocks, e.CID)
			}
		}
		delete(x.files, f)
		dropped = append(dropped, f)
	}
	x.mu.Unlock()
	for _, f := range dropped { // closing a large unlinked file takes a while
		_ = f.Close() // nothing depends on what was written to it
	}
}

// NewOwner returns an owner without files.
func (x *Index) NewOwner() *Owner {
	o := &Owner{index: x}
	o.changed, o.fail = context.WithCancelCause(context.Background())
	return o
}

// Adopt takes over f. It returns nil if the owner is closed or the index already has limit files.
func (o *Owner) Adopt(f *os.File, limit int) *File {
	x := o.index
	x.mu.Lock()
	defer x.mu.Unlock()
	if o.closed || len(x.files) >= limit {
		return nil
	}
	if x.files == nil {
		x.files, x.blocks = map[*File]struct{}{}, map[protocol.CID][]Ref{}
	}
	file := &File{File: f, Owner: o}
	x.files[file] = struct{}{}
	return file
}

// Find returns one of the owner's references to a block.
func (o *Owner) Find(c protocol.CID) (Ref, bool) {
	for _, ref := range o.index.Find(c) {
		if ref.File.Owner == o {
			return ref, true
		}
	}
	return Ref{}, false
}

// Refs returns all the owner's references, file by file. It reports false if the owner is closed.
func (o *Owner) Refs() (refs []Ref, open bool) {
	o.index.mu.RLock()
	defer o.index.mu.RUnlock()
	for f := range o.index.files {
		if f.Owner == o {
			for _, e := range f.extents {
				refs = append(refs, Ref{f, e})
			}
		}
	}
	return refs, !o.closed
}

// Changed returns a channel that is closed when a read finds that one of the owner's files changed.
func (o *Owner) Changed() <-chan struct{} { return o.changed.Done() }

// Err returns the error of the first such read, or nil.
func (o *Owner) Err() error { return context.Cause(o.changed) }

// Close drops the owner's files. It may be called twice.
func (o *Owner) Close() {
	o.index.mu.Lock()
	o.closed = true
	o.index.mu.Unlock()
	o.index.Drop(func(f *File) bool { return f.Owner == o })
}

// Add records blocks of the file, unless it has been dropped.
func (f *File) Add(extents ...Extent) {
	x := f.Owner.index
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, open := x.files[f]; !open {
		return
	}
	for _, e := range extents {
		if known := x.blocks[e.CID]; !slices.ContainsFunc(known, f.has) {
			x.blocks[e.CID] = append(known, Ref{f, e})
			f.extents = append(f.extents, e)
		}
	}
}

func (f *File) has(r Ref) bool { return r.File == f }
