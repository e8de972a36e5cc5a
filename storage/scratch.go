package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// maxScratchMemory is how much of a store's scratch files is kept in memory, so that a small shuffle
// never touches the disk. It is as much as one task may use for sorting.
const maxScratchMemory = 64 << 20

// Scratch keeps the shuffles of one job in unlinked files, which are never synced and are freed by
// Release. Only their leaves are there, as references. Inner nodes and documents are stored.
//
// Each concurrent writer appends to a file of its own, which the next writer continues. All scratch
// files of a store take at most half of its free space. Beyond that, and after a failure of one of
// the files, leaves are stored as usual. A Scratch is safe for concurrent use, and a nil Scratch
// stores everything.
type Scratch struct {
	store *Store
	files *extent.Owner

	mu       sync.Mutex
	idle     []*scratchFile
	bytes    int64          // its share of the store's account
	memory   int64          // its share of Store.scratchMemory
	results  []protocol.CID // its keys in Store.scratchResults
	released bool
}

// scratchFile is a file that one writer at a time appends to.
type scratchFile struct {
	*extent.File
	end      int64
	inMemory bool
}

// Scratch returns an empty Scratch, which must be released.
func (s *Store) Scratch() *Scratch { return &Scratch{store: s, files: s.refs.NewOwner()} }

// NewPartitions is like the function NewPartitions, and passes only what must be stored to p.
func (s *Scratch) NewPartitions(ctx context.Context, p Putter, sums protocol.SumKind) *Partitions {
	return &Partitions{unixfs.NewPartitions(ctx, scratchAdder{s, p}, sums)}
}

type scratchAdder struct {
	scratch *Scratch
	rest    Putter
}

func (a scratchAdder) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	if a.scratch != nil && codec != protocol.CodecDagPB && !IsSmall(len(data)) {
		if c, ok := a.scratch.add(codec, data); ok {
			return c, nil
		}
	}
	return AddBlock(ctx, a.rest, codec, data) // this reports a full or failing disk
}

// add appends a leaf to a file, and reports whether it could.
func (s *Scratch) add(codec uint64, data []byte) (protocol.CID, bool) {
	c := protocol.NewCID(codec, data)
	if s.files.Err() != nil {
		return "", false
	}
	if _, known := s.files.Find(c); known {
		return c, true
	}
	f := s.take(int64(len(data)))
	if f == nil {
		return "", false
	}
	if _, err := f.WriteAt(data, f.end); err != nil {
		return "", false // the file stays readable, and gets no more writes
	}
	f.Add(extent.New(c, f.end, data))
	f.end += int64(len(data))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle = append(s.idle, f)
	return c, true
}

// take reserves n bytes and returns a file that no other writer has, or nil.
func (s *Scratch) take(n int64) *scratchFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.released || s.store.account.Scratch.Load()+2*n > s.store.FreeDisk() {
		return nil
	}
	inMemory := s.store.scratchMemory.Load()+n <= maxScratchMemory
	var f *scratchFile
	if i := slices.IndexFunc(s.idle, func(f *scratchFile) bool { return f.inMemory == inMemory }); i >= 0 {
		f = s.idle[i]
		s.idle = slices.Delete(s.idle, i, i+1)
	} else if f = s.create(inMemory); f == nil {
		return nil
	}
	s.bytes += n
	s.store.account.Scratch.Add(n)
	if inMemory {
		s.memory += n
		s.store.scratchMemory.Add(n)
	}
	return f
}

// create returns a new file, or nil. If the system has no files in memory, it uses the disk.
func (s *Scratch) create(inMemory bool) *scratchFile {
	f, err := (*os.File)(nil), errors.ErrUnsupported
	if inMemory {
		f, err = extent.MemoryFile()
	}
	if err != nil {
		if f, err = s.store.unlinkedFile(); err != nil {
			return nil
		}
	}
	file := s.files.Adopt(f, affordable(maxOpenFiles))
	if file == nil {
		_ = f.Close() // it was never used
		return nil
	}
	return &scratchFile{File: file, inMemory: inMemory}
}

// unlinkedFile returns an empty temporary file, whose space is freed when it is closed or the process exits.
func (s *Store) unlinkedFile() (*os.File, error) {
	f, err := os.CreateTemp(s.dir, "spool-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w", wrapFull(err))
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("creating a temporary file: %w", err)
	}
	return f, nil
}

// AddResult records the stored document of a shuffle that NewPartitions wrote. See HasResult.
func (s *Scratch) AddResult(doc protocol.CID) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.released {
		s.results = append(s.results, doc)
		s.store.scratchResults.Store(doc, s)
	}
}

// HasResult is like Complete, and also counts a shuffle in a Scratch. That is as good as a copy of
// a result that can be recomputed, but it ends with its job or this process.
func (s *Store) HasResult(ctx context.Context, root protocol.CID) (bool, error) {
	if scratch, ok := s.scratchResults.Load(root); ok && scratch.(*Scratch).files.Err() == nil {
		return s.Readable(ctx, root)
	}
	return s.Complete(ctx, root)
}

var errNotInScratch = errors.New("not in scratch")

// Section returns a reader of a range of a shuffle file, if all of the range is in the scratch. The
// reader needs little memory. It fails after Release, or if a file is damaged.
func (s *Scratch) Section(ctx context.Context, file protocol.CID, offset, length int64) (io.Reader, bool) {
	if s == nil || s.files.Err() != nil {
		return nil, false
	}
	var parts []io.Reader
	err := unixfs.Leaves(ctx, s.store, file, offset, length, func(leaf protocol.CID, from, n int64) error {
		ref, ok := s.files.Find(leaf)
		if !ok || from < 0 || n > int64(ref.Size)-from {
			return errNotInScratch
		}
		parts = append(parts, ref.Section(int(from), int(n)))
		return nil
	})
	return io.MultiReader(parts...), err == nil
}

// Release frees the files. It may be called more than once.
func (s *Scratch) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, doc := range s.results {
		s.store.scratchResults.CompareAndDelete(doc, s)
	}
	s.files.Close()
	s.store.account.Scratch.Add(-s.bytes)
	s.store.scratchMemory.Add(-s.memory)
	s.released, s.bytes, s.memory, s.results = true, 0, 0, nil
}
