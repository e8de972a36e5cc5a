package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/protocol"
)

// treeTogether bounds the names that one call works at in each folder at once: what they ask
// other nodes goes together.
const treeTogether = 64

func eachOf[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(treeTogether)
	for _, one := range all {
		group.Go(func() error { return do(ctx, one) })
	}
	return group.Wait()
}

// Copy copies a file, link or folder with all that is in it to a path where nothing is,
// or for a file another file. No bytes move but to nodes that are to hold them now. It
// fails with fs.ErrNotExist, fs.ErrExist and ErrIsFolder.
func (t *Tree) Copy(ctx context.Context, from, to string) error {
	return t.copyTo(ctx, from, to, false, false)
}

// CopyNew is Copy, or with move Rename, to where nothing is: a file that somebody else puts
// there meanwhile stays, and it fails with fs.ErrExist.
func (t *Tree) CopyNew(ctx context.Context, from, to string, move bool) error {
	return t.copyTo(ctx, from, to, true, move)
}

// Rename moves a file, link or folder with all that is in it as Copy copies it. Each
// name is at its new place before it is gone from the old one: who looks meanwhile
// may see both, and never neither. What is written under the old name meanwhile moves, too. Of
// two who move one file to different places one fails, and has made nothing; two who move one
// folder share its files between their targets.
func (t *Tree) Rename(ctx context.Context, from, to string) error {
	return t.copyTo(ctx, from, to, false, true)
}

func (t *Tree) copyTo(ctx context.Context, from, to string, anew, move bool) error {
	src, err := cleanPath(from)
	if err != nil {
		return err
	}
	dst, err := cleanPath(to)
	switch {
	case err != nil:
		return err
	case src == dst:
		return nil
	case src == "/" || strings.HasPrefix(dst, src+"/"):
		return fmt.Errorf("%w: %s cannot be put into itself", ErrInput, src)
	}
	info, err := t.Stat(ctx, src)
	if err != nil {
		return err
	}
	is, err := t.stat(ctx, dst)
	if err != nil {
		return wrapPath("copy", dst, err)
	}
	info.New = anew
	c := copying{t: t, move: move, fresh: is == nil}
	return c.one(ctx, info, dst, false)
}

// copying is one Copy or Rename.
type copying struct {
	t     *Tree
	move  bool
	fresh bool // nothing was at the target when it began
}

// one copies a file, link or folder. Again says that its folder was copied before: what is in
// it was put there meanwhile.
func (c copying) one(ctx context.Context, info FileInfo, dst string, again bool) error {
	t, copied := c.t, info
	copied.Path = dst
	switch info.Kind {
	case KindFile:
		if err := t.Link(ctx, copied); err != nil {
			return err
		}
	case KindLink:
		_, err := t.set(ctx, &copied, func(is *FileInfo) error {
			switch {
			case is != nil && is.Kind == KindFolder:
				return ErrIsFolder
			case info.New && is != nil && is.Target != info.Target:
				return fs.ErrExist
			}
			return nil
		})
		if err != nil {
			return wrapPath("copy", dst, err)
		}
	default:
		return c.folder(ctx, info, dst, again)
	}
	return c.leave(ctx, info, dst)
}

// maxMoveRounds is how often a folder that is moved is looked into for what was put there
// meanwhile.
const maxMoveRounds = 10

func (c copying) folder(ctx context.Context, info FileInfo, dst string, again bool) error {
	t, src := c.t, info.Path
	in, err := t.List(ctx, src)
	if err != nil {
		return err
	}
	if err := t.Mkdir(ctx, dst, fs.FileMode(info.Mode), again); err != nil {
		return err
	}
	for round := 0; len(in) > 0 && round < maxMoveRounds; round++ {
		if err := c.all(ctx, in, dst, round > 0); err != nil || !c.move {
			return err
		}
		if in, err = t.inFolder(ctx, src); err != nil {
			return err
		}
	}
	if !c.move {
		return nil
	}
	if err := t.forget(ctx, src, nil); err != nil {
		return wrapPath("move", src, err)
	}
	if in, err = t.inFolder(ctx, src); err != nil { // as removeLate does: who puts something there looks, too
		return err
	}
	return c.all(ctx, in, dst, true)
}

// all copies what is in one folder into another one.
func (c copying) all(ctx context.Context, in []FileInfo, folder string, again bool) error {
	var files, others []FileInfo
	for _, i := range in {
		if i.Kind == KindFile {
			files = append(files, i)
		} else {
			others = append(others, i)
		}
	}
	for some := range slices.Chunk(files, putBatch) {
		if err := c.files(ctx, some, folder); err != nil {
			return err
		}
	}
	return eachOf(ctx, others, func(ctx context.Context, i FileInfo) error {
		return unlessGone(c.one(ctx, i, path.Join(folder, path.Base(i.Path)), again))
	})
}

// files is one of many, which go into one folder.
func (c copying) files(ctx context.Context, files []FileInfo, folder string) error {
	infos, roots := make([]FileInfo, len(files)), map[int][]protocol.CID{} // by how many copies there are to be
	for i, f := range files {
		infos[i] = f
		infos[i].Path, infos[i].Copies = path.Join(folder, path.Base(f.Path)), cmp.Or(f.Copies, protocol.DefaultCopies)
		roots[infos[i].Copies] = append(roots[infos[i].Copies], f.CID)
	}
	for copies, some := range roots {
		slices.Sort(some)
		if _, err := c.t.n.placeKept(ctx, slices.Compact(some), copies); err != nil {
			return wrapPath("copy", folder, err)
		}
	}
	if err := c.t.nameAll(ctx, infos); err != nil {
		return err
	}
	return eachOf(ctx, indexes(len(files)), func(ctx context.Context, i int) error {
		return unlessGone(c.leave(ctx, files[i], infos[i].Path))
	})
}

// unlessGone leaves out that something in a folder has gone while that is moved.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// leave removes the old name of what has moved. What was written there meanwhile moves, too;
// and where somebody else has moved or removed it, it is not at the new place either.
func (c copying) leave(ctx context.Context, info FileInfo, dst string) error {
	if !c.move {
		return nil
	}
	err := c.t.forget(ctx, info.Path, &info)
	if errors.Is(err, errChanged) {
		now, e := c.t.stat(ctx, info.Path)
		if e == nil && now != nil {
			return c.one(ctx, *now, dst, false)
		}
		err = cmp.Or(e, fs.ErrNotExist)
	}
	if errors.Is(err, fs.ErrNotExist) && c.fresh {
		copied := info
		copied.Path = dst
		if e := c.t.forget(ctx, dst, &copied); e != nil && !errors.Is(e, errChanged) && !errors.Is(e, fs.ErrNotExist) {
			c.t.n.log.Warn("what somebody else has moved stays here, too", "path", dst, "error", e)
		}
	}
	return wrapPath("move", info.Path, err)
}

// Lister says what is under paths, as Tree does.
type Lister interface {
	Stat(ctx context.Context, name string) (FileInfo, error)
	List(ctx context.Context, name string) ([]FileInfo, error)
}

// Walk calls each with what is under a path and all that is in it, folders before what is
// in them, by name. It fails with fs.ErrNotExist and with what each fails with.
func (t *Tree) Walk(ctx context.Context, name string, each func(FileInfo) error) error {
	return WalkTree(ctx, t, name, each)
}

// WalkTree is Tree.Walk of any that lists.
func WalkTree(ctx context.Context, t Lister, name string, each func(FileInfo) error) error {
	info, err := t.Stat(ctx, name)
	if err != nil {
		return err
	}
	return walkFrom(ctx, t, info, each)
}

func walkFrom(ctx context.Context, t Lister, info FileInfo, each func(FileInfo) error) error {
	if err := each(info); err != nil || info.Kind != KindFolder {
		return err
	}
	in, err := t.List(ctx, info.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // removed meanwhile
	}
	if err != nil {
		return err
	}
	for _, i := range in {
		if err := walkFrom(ctx, t, i, each); err != nil {
			return err
		}
	}
	return nil
}
