package meshfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/protocol"
)

// CopyOptions selects a variant of Copy.
type CopyOptions struct {
	Move      bool // remove each source name once its copy exists
	NoReplace bool // fail with fs.ErrExist instead of replacing a file
}

// Copy copies or moves a file, a link, or a directory with its contents. Some live node must have the
// content of each file, so that the new name is never left without it.
func (t *Tree) Copy(ctx context.Context, from, to string, o CopyOptions) error {
	src, err := namespace.Clean(from)
	if err != nil {
		return err
	}
	dst, err := namespace.Clean(to)
	switch {
	case err != nil:
		return err
	case src == dst:
		_, err := t.Stat(ctx, src)
		return err
	case src == "/" || strings.HasPrefix(dst, src+"/"):
		return fmt.Errorf("%w: %s cannot be put into itself", api.ErrInput, src)
	}
	e, err := t.lookup(ctx, src)
	if err != nil {
		return pathError("stat", src, err)
	}
	if e.Info.Kind == api.KindFolder {
		if err := t.checkCopy(ctx, e.Info, dst); err != nil {
			return err
		}
	}
	e.Info.New = o.NoReplace
	if err := (copier{t: t, move: o.Move, source: src}).entry(ctx, e, dst, false); err != nil {
		return err
	}
	if !o.Move {
		return nil
	}

	if e.Info.Kind != api.KindFolder {
		t.renames.Add(e, dst, t.cfg.Clock())
	}
	t.touchParent(ctx, src)
	return nil
}

// checkCopy fails if a directory could be copied only in part: because a path would be too long, or
// because a listing or some content is on nodes that are offline.
func (t *Tree) checkCopy(ctx context.Context, dir api.FileInfo, dst string) error {
	var all []api.FileInfo
	err := treewalk.WalkFrom(ctx, t, dir, func(info api.FileInfo) error {
		all = append(all, info)
		_, err := namespace.Clean(dst + info.Path[len(dir.Path):])
		return pathError("copy", info.Path, err)
	})
	if err != nil || len(t.cfg.Entries.Offline()) == 0 {
		return err
	}
	missing, err := t.withoutHolder(ctx, all)
	if err == nil && len(missing) > 0 {
		err = pathError("copy", missing[0].Path, fmt.Errorf("%w: %s; nothing was changed", api.ErrNotFound, missing[0].CID))
	}
	return err
}

// copier is one copy or move.
type copier struct {
	t      *Tree
	move   bool
	source string // the path that the caller has named
}

// entry copies e to dst. With merge, a directory at dst is not an error.
func (c copier) entry(ctx context.Context, e namespace.Entry, dst string, merge bool) error {
	if e.Info.Kind == api.KindFolder {
		return c.dir(ctx, e, dst, merge)
	}
	info := e.Info
	info.Path = dst
	s, err := c.link(ctx, info)
	if err != nil {
		return err
	}
	return c.leave(ctx, e, s)
}

// link is like Tree.link for the new name of a file or a link.
func (c copier) link(ctx context.Context, info api.FileInfo) (*save, error) {
	if info.Kind != api.KindFile {
		return c.t.link(ctx, info)
	}
	info.Copies = cmp.Or(info.Copies, protocol.DefaultCopies)
	u := c.adopt(ctx, info)
	defer u.Close(nil) // the source keeps the content
	s := newSave(info)
	return s, c.t.placeAndSave(ctx, u, s)
}

// adopt returns the upload that protects a file's content until its new name has a pin.
func (c copier) adopt(ctx context.Context, info api.FileInfo) *content.Upload {
	u := c.t.cfg.Content.NewUpload(info.Copies, info.Spread)
	u.Adopt(ctx, info.CID)
	if u.Spread() == info.Spread {
		u.Confirm = c.confirmed(info.Copies, info.Spread)
	}
	return u
}

// confirmed returns the copies of a file's content that must be confirmed before it gets a new name. A move
// adds no content, so it leaves the copies of offline nodes to repair, which waits for them to return. Only
// a whole file may still await its first copies.
func (c copier) confirmed(copies int, spread bool) int {
	switch {
	case !c.move:
		return copies
	case spread:
		return 1
	}
	const safeCopies = 2
	return max(copies-len(c.t.cfg.Entries.Offline()), min(copies, safeCopies))
}

func (c copier) dir(ctx context.Context, src namespace.Entry, dst string, merge bool) error {
	t := c.t
	if err := t.Mkdir(ctx, dst, fs.FileMode(src.Info.Mode), merge); err != nil {
		return err
	}
	// A move repeats until the source is empty, to take along what is written there meanwhile.
	for round := range maxRaces {
		moved, err := c.contents(ctx, src.Key, dst, merge || round > 0)
		if err != nil || !c.move {
			return err
		}
		if moved == 0 {
			break
		}
	}
	left := t.clock.now() // before the write; see logicalClock
	if err := ignore(t.forget(ctx, src, false), api.ErrChanged); err != nil {
		return pathError("move", src.Key, err)
	}
	if src.Key == c.source {
		t.markLeft(ctx, src, left)
	}
	if _, err := c.contents(ctx, src.Key, dst, true); err != nil { // see saveAll
		return err
	}
	return t.SetAttributes(ctx, dst, nil, &src.Info.ModTime)
}

// contents copies the entries of one directory into another, and returns how many it found.
func (c copier) contents(ctx context.Context, src, dst string, merge bool) (int, error) {
	children, err := c.t.children(ctx, src)
	if err != nil {
		return 0, err
	}
	var dirs, others []namespace.Entry
	for _, e := range children {
		if e.Info.Kind == api.KindFolder {
			dirs = append(dirs, e)
		} else {
			others = append(others, e)
		}
	}
	for batch := range slices.Chunk(others, batchSize) {
		if err := c.batch(ctx, batch, dst); err != nil {
			return 0, err
		}
	}
	return len(children), fanout.Do(ctx, parallelNames, dirs, func(ctx context.Context, e namespace.Entry) error {
		return c.ignoreVanished(c.dir(ctx, e, path.Join(dst, path.Base(e.Info.Path)), merge))
	})
}

// batch copies files and links into a directory.
func (c copier) batch(ctx context.Context, sources []namespace.Entry, dir string) error {
	saves, byCopies := make([]*save, len(sources)), map[int][]api.FileInfo{}
	sourceOf := make(map[*save]namespace.Entry, len(sources))
	for i, e := range sources {
		info := e.Info
		info.Path = path.Join(dir, path.Base(info.Path))
		if info.Kind == api.KindFile {
			info.Copies = cmp.Or(info.Copies, protocol.DefaultCopies)
		}
		if info.Spread {
			u := c.adopt(ctx, info)
			defer u.Close(nil) // the source keeps the content
			if _, err := u.Place(ctx, info.CID); err != nil {
				return pathError("copy", e.Info.Path, err)
			}
			info.Spread = u.Spread()
		} else if info.Kind == api.KindFile {
			byCopies[info.Copies] = append(byCopies[info.Copies], info)
		}
		saves[i] = newSave(info)
		sourceOf[saves[i]] = e
	}
	for copies, files := range byCopies {
		if _, err := c.t.cfg.Replicas.PlacePinned(ctx, rootsOf(files), c.confirmed(copies, false)); err != nil {
			return pathError("copy", dir, err)
		}
	}
	if err := c.t.saveAll(ctx, saves, func(string) bool { return true }); err != nil {
		return err
	}
	return fanout.Do(ctx, parallelNames, saves, func(ctx context.Context, s *save) error {
		return c.ignoreVanished(c.leave(ctx, sourceOf[s], s))
	})
}

// ignoreVanished ignores that another operation removed or moved a source during a directory's move.
func (copier) ignoreVanished(err error) error {
	var at *fs.PathError
	if errors.As(err, &at) && at.Op == "move" {
		return ignore(err, fs.ErrNotExist)
	}
	return err
}

// leave removes the source of a move once its copy is saved. If the source was overwritten in the
// meantime, the new version moves too. If another operation moved or removed it, the copy is
// withdrawn, unless it replaced something.
func (c copier) leave(ctx context.Context, src namespace.Entry, copied *save) error {
	if !c.move {
		return nil
	}
	err := c.t.forget(ctx, src, true)
	if errors.Is(err, api.ErrChanged) {
		var now namespace.Entry
		if now, err = c.t.lookup(ctx, src.Info.Path); err == nil {
			now.Info.Base = &api.Base{CID: copied.Info.CID} // do not overwrite a third write to the target
			if copied.Info.Kind != api.KindFile {
				now.Info.Base = nil
			}
			return c.entry(ctx, now, copied.Info.Path, false)
		}
	}
	if errors.Is(err, fs.ErrNotExist) && !copied.replaced {
		if err := ignore(c.t.forget(ctx, copied.entry, true), fs.ErrNotExist, api.ErrChanged); err != nil {
			c.t.cfg.Logger.Warn("failed to withdraw the copy of a file that another operation moved", "path", copied.Info.Path, "error", err)
		}
	}
	return pathError("move", src.Info.Path, err)
}
