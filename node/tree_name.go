package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/protocol"
)

// Link puts a file under a path whose content some node has: info's CID, which is held by
// as many as its copies say, 0 for the default, before the name is there. A file
// that is there is replaced, unless info says that it is new. It fails with ErrIsFolder,
// ErrNotFound, fs.ErrNotExist and fs.ErrExist.
func (t *Tree) Link(ctx context.Context, info FileInfo) error {
	info, err := linked(info)
	if err != nil {
		return err
	}
	if err := t.mustBeFile(ctx, info); err != nil {
		return wrapPath("write", info.Path, err)
	}
	if _, err := t.n.placeKept(ctx, []protocol.CID{info.CID}, info.Copies); err != nil {
		return wrapPath("write", info.Path, err)
	}
	return wrapPath("write", info.Path, t.name(ctx, &info))
}

// mustBeFile fails unless a CID is that of a file: nobody could read a folder under a name.
func (t *Tree) mustBeFile(ctx context.Context, info FileInfo) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := t.open(ctx, info)
	return err
}

// linked is what is said of a file that is to be named, checked and whole.
func linked(info FileInfo) (FileInfo, error) {
	clean, err := cleanPath(info.Path)
	if err != nil {
		return info, err
	}
	info.Path, info.Kind = clean, KindFile
	if info.Copies, err = copiesAsked(info.Copies); err != nil {
		return info, err
	}
	if !info.CID.Defined() || info.Size < 0 {
		return info, fmt.Errorf("%w: a file has a CID and a size", ErrInput)
	}
	return info, nil
}

// name puts a file under a path whose content is held. What it replaces is let go.
func (t *Tree) name(ctx context.Context, info *FileInfo) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := finishing(ctx)
	defer cancel()
	was, err := t.nameIn(ctx, info, t.parentOf)
	if err != nil {
		return err
	}
	return t.named(ctx, info, was, t.parentOf)
}

// nameAll is name of many files. It looks for each of their folders once before, and once
// after they have their names. When one fails no other is begun, and those that have their
// names keep them.
func (t *Tree) nameAll(ctx context.Context, infos []FileInfo) error {
	going, cancel := finishing(ctx)
	defer cancel()
	before, was, done := t.parentsOnce(going), make([]*FileInfo, len(infos)), make([]bool, len(infos))
	failed := eachOf(ctx, indexes(len(infos)), func(ctx context.Context, i int) (err error) {
		if err = ctx.Err(); err == nil {
			was[i], err = t.nameIn(going, &infos[i], before)
			done[i] = err == nil
		}
		return wrapPath("put", infos[i].Path, err)
	})
	after := t.parentsOnce(going)
	gone := eachOf(going, indexes(len(infos)), func(_ context.Context, i int) error {
		if !done[i] {
			return nil
		}
		return wrapPath("put", infos[i].Path, t.named(going, &infos[i], was[i], after))
	})
	if failed != nil {
		return failed
	}
	return gone
}

// finishing is a context for what is done in several steps: when ctx ends there is some time
// left to take those that remain.
func finishing(ctx context.Context) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(finishWithin, cancel) })
	return out, func() { stop(); cancel() }
}

const finishWithin = 3 * time.Second

// named ends what nameIn has begun, which returned was.
func (t *Tree) named(ctx context.Context, info, was *FileInfo, parentOf func(context.Context, string) error) error {
	if err := t.stillIn(ctx, info.Path, parentOf); err != nil {
		t.notNamed(ctx, info, err)
		return err
	}
	t.letGo(ctx, was, info.CID)
	return nil
}

// nameIn sets a name and returns what it replaces.
func (t *Tree) nameIn(ctx context.Context, info *FileInfo, parentOf func(context.Context, string) error) (*FileInfo, error) {
	if info.Path == "/" {
		return nil, fs.ErrExist
	}
	both, at := errgroup.WithContext(ctx)
	both.Go(func() error { return parentOf(at, info.Path) })
	both.Go(func() error {
		_, err := t.n.pin(at, Pin{CID: info.CID, Path: info.Path, Copies: info.Copies})
		return err
	})
	if err := both.Wait(); err != nil {
		t.notNamed(ctx, info, err)
		return nil, err
	}
	taken := false
	was, err := t.setOnly(ctx, info, func(is *FileInfo) error {
		switch taken = false; {
		case is != nil && is.Kind == KindFolder:
			return ErrIsFolder
		case info.Base != nil && info.Base.Strict && (is == nil) == info.Base.CID.Defined(), info.Base != nil && is != nil && is.CID != info.Base.CID:
			taken = is == nil || is.CID != info.CID
			return ErrChanged
		case info.New && is != nil && is.CID != info.CID: // the same may be what this call has written
			taken = true
			return fs.ErrExist
		}
		return nil
	})
	if err != nil {
		if taken {
			t.letGo(ctx, info, "")
		}
		t.notNamed(ctx, info, err)
		return nil, err
	}
	return was, nil
}

// notNamed lets go of what was pinned for a name that cannot be. Where it is not known what
// became of the name, whoever keeps the content finds out.
func (t *Tree) notNamed(ctx context.Context, info *FileInfo, err error) {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrNotFolder) || errors.Is(err, ErrIsFolder) {
		t.letGo(ctx, info, "")
	}
}

// letGo unpins what was under a path. That this fails costs space only, until the
// nodes that keep it find that the path says otherwise.
func (t *Tree) letGo(ctx context.Context, was *FileInfo, now protocol.CID) {
	if was == nil || was.Kind != KindFile || was.CID == now {
		return
	}
	if err := t.n.unpin(ctx, was.CID, was.Path); err != nil && !errors.Is(err, ErrNotPinned) {
		t.n.log.Info("content of a path not let go", "path", was.Path, "cid", was.CID, "error", err)
	}
}
