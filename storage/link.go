package storage

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/joined"
)

// maxJoinedLeaves bounds the memory for the list of one file's leaves.
const maxJoinedLeaves = 1 << 16

var errNoLink = errors.New("the store cannot keep it as one file")

// HardLink describes a new name for a file of a store.
type HardLink struct {
	Root       protocol.CID // of a file whose inner nodes are stored
	Size       int64
	Executable bool
	Path       string
	// Fetch puts those of the file's leaves into the store that it lacks.
	Fetch func(leaves []protocol.CID) error
}

// Link gives a stored file a name outside the store, so that both share its bytes on the disk. Leaves that arrive
// meanwhile are written only once, into that file. It is verified, and has the mode 0644 or 0755 and a fixed time.
//
// The caller must make sure that nothing writes through the link, which would damage the store's copy. The store
// never changes the file either, and the link outlasts the removal of its blocks.
//
// If Link fails, the caller can still read the file and copy it. That is necessary for a small file, one that is
// already linked with the other mode, and on a file system without hard links.
func Link(ctx context.Context, s *Store, l HardLink) error {
	release, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer release()
	defer s.Guard([]protocol.CID{l.Root})()

	switch k := (linker{s, l}); {
	case l.Size <= smallBlock:
		err = errNoLink
	case l.Root.Codec() == protocol.CodecRaw:
		err = k.linkLeaf(ctx)
	default:
		err = k.linkJoined(ctx)
	}
	if err != nil {
		return fmt.Errorf("linking %s: %w", l.Root, wrapFull(err))
	}
	return nil
}

// linker is the state of one call to Link.
type linker struct {
	store *Store
	HardLink
}

// linkLeaf links a file of one leaf, which is its block's file.
func (k linker) linkLeaf(ctx context.Context) error {
	_, err := k.store.integrity.loadVerified(ctx, k.Root)
	if errors.Is(err, ErrNotFound) {
		err = k.Fetch([]protocol.CID{k.Root})
	}
	if err != nil {
		return err
	}
	return k.link(k.store.raw.path(k.Root))
}

func (k linker) linkJoined(ctx context.Context) error {
	leaves, err := k.leaves(ctx)
	if err != nil {
		return err
	}
	if IsSmall(leaves[0].Size) { // the file may have no leaf whose removal would retire it
		return errNoLink
	}
	if free, err := k.store.freeForBlocks(); err != nil || free < k.Size { // a repeated leaf is admitted only once
		return ErrFull
	}

	files := k.store.raw.joined
	f, err := files.Expect(k.Root, leaves)
	if err != nil {
		return err
	}
	defer files.Release(f)
	defer k.store.flush.touch()

	if err := k.Fetch(files.Lacks(f)); err != nil {
		return err
	}
	if err := k.moveIn(ctx, files.Lacks(f)); err != nil {
		return err
	}
	if err := files.Seal(f, k.store.verified.Verify); err != nil {
		return err
	}
	return k.link(f.Path())
}

func (k linker) leaves(ctx context.Context) (leaves []joined.Leaf, err error) {
	node, err := unixfs.GetNode(ctx, k.store, k.Root)
	if err != nil {
		return nil, err
	}
	if node.Size != k.Size {
		return nil, errNoLink
	}
	err = unixfs.Leaves(ctx, k.store, k.Root, 0, k.Size, func(leaf protocol.CID, _, size int64) error {
		if len(leaves) == maxJoinedLeaves || size > protocol.MaxBlock {
			return errNoLink
		}
		leaves = append(leaves, joined.Leaf{CID: leaf, Size: int(size)})
		return nil
	})
	return leaves, err
}

// moveIn writes leaves that were stored earlier into the files that expect them. A leaf's own file goes only
// once the new place is on the disk.
func (k linker) moveIn(ctx context.Context, leaves []protocol.CID) error {
	s := k.store
	var moved []protocol.CID
	for _, c := range leaves {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := k.copyIn(ctx, c); err != nil {
			return err
		}
		if _, err := os.Stat(s.raw.path(c)); err == nil {
			moved = append(moved, c)
		}
	}
	if len(moved) == 0 {
		return nil
	}

	if err := s.Sync(); err != nil {
		return err
	}
	for _, c := range moved {
		if err := k.eraseDuplicate(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (k linker) copyIn(ctx context.Context, c protocol.CID) error {
	s := k.store
	data, err := s.integrity.loadVerified(ctx, c)
	if err != nil {
		return err
	}
	if err := s.checkSpace(blockReserve); err != nil {
		return err
	}

	defer s.lockFor([]Block{{CID: c}})()
	if _, err := s.raw.size(ctx, c); err != nil { // it has been deleted, and would return uncounted
		return err
	}
	_, err = s.raw.joined.Write(c, data)
	return err
}

func (k linker) eraseDuplicate(ctx context.Context, c protocol.CID) error {
	defer k.store.lockFor([]Block{{CID: c}})()
	if _, err := k.store.raw.joined.Size(c); err != nil {
		return err
	}
	return k.store.raw.eraseFile(ctx, c)
}

// link creates the link to a verified file. The first one decides the file's mode.
func (k linker) link(path string) error {
	defer k.store.lockFor([]Block{{CID: k.Root}})()
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Size() != k.Size:
		return errNoLink
	case disk.Links(info) == 1:
		if err := disk.MakeShared(path, k.Executable); err != nil {
			return err
		}
	case info.Mode() != disk.SharedMode(k.Executable) || !info.ModTime().Equal(disk.SharedTime):
		return errNoLink
	}
	return os.Link(path, k.Path)
}

// tidyJoined frees the space of the joined files that have lost leaves. The caller holds no block's lock.
func (s *Store) tidyJoined(ctx context.Context) {
	s.tidying.Lock()
	defer s.tidying.Unlock()
	// After a failure, a file goes on serving its other leaves, and the next collection tries again.
	_ = s.raw.joined.Tidy(joined.Heir{
		Lock: func(c protocol.CID) func() { return s.lockFor([]Block{{CID: c}}) },
		Save: func(c protocol.CID, data []byte) error {
			if err := errors.Join(ctx.Err(), s.checkSpace(blockReserve)); err != nil {
				return err
			}
			return s.raw.save(ctx, c, data)
		},
		Sync: s.Sync,
	})
}
