package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// treeValue is what an entry says of a path.
type treeValue struct {
	Kind    FileKind     `cbor:"1,keyasint"`
	Root    protocol.CID `cbor:"2,keyasint"`
	Size    int64        `cbor:"3,keyasint,omitempty"`
	Mode    uint32       `cbor:"4,keyasint,omitempty"`
	ModTime time.Time    `cbor:"5,keyasint"`
	Target  string       `cbor:"6,keyasint,omitempty"`
	Copies  int          `cbor:"7,keyasint,omitempty"`
}

// Bounds of paths, as Linux has them.
const (
	maxPathName   = 255
	maxLinkTarget = 4096
)

// Tree is the shared tree of names of a node's region: folders, files, each a name of
// a DAG, and symbolic links. Each name is an entry (see KV for what is promised of one):
// it is kept by min(3, live) nodes, and of two writes at the same time, as on two sides of
// a partition, the later one counts. The file that loses is kept beside the other, under
// its name with "conflict", the time of its writing and its writer in it.
//
// Nothing is promised of several names together: to move a folder moves each name in it,
// one after another.
//
// Paths are absolute, with "/" between names of up to 255 bytes of UTF-8. All methods
// fail with ErrInput for others, with ErrUnreachable when too few nodes that keep a
// name answer, and those that write with ErrMaybe.
type Tree struct{ n *Node }

// Tree is the shared tree.
func (n *Node) Tree() *Tree { return &Tree{n} }

// cleanPath is the one form of a path: "/" alone, or names that each follow one. One that
// goes up is refused: whether that leads out of what was meant depends on links. TreePrefix may
// stand before it, as jobs have it.
func cleanPath(name string) (string, error) {
	name = strings.TrimPrefix(name, TreePrefix)
	if !strings.HasPrefix(name, "/") {
		return "", fmt.Errorf("%w: the path %q does not begin with /", ErrInput, name)
	}
	clean := path.Clean(name)
	switch {
	case slices.Contains(strings.Split(name, "/"), ".."):
		return "", fmt.Errorf("%w: the path %s has a .. in it; name the folder that is meant", ErrInput, storage.ShortPath(name))
	case len(clean) > protocol.MaxEntryKey:
		return "", fmt.Errorf("%w: a path of %d bytes, at most %d", ErrInput, len(clean), protocol.MaxEntryKey)
	case !utf8.ValidString(clean) || strings.ContainsRune(clean, 0):
		return "", fmt.Errorf("%w: the path %q is not text (UTF-8)", ErrInput, name)
	}
	for part := range strings.SplitSeq(clean, "/") {
		if len(part) > maxPathName {
			return "", fmt.Errorf("%w: a name of %d bytes in a path, at most %d", ErrInput, len(part), maxPathName)
		}
	}
	return clean, nil
}

func treeName(clean string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceFiles, Key: clean}
}

func pathError(op, path string, err error) error { return &fs.PathError{Op: op, Path: path, Err: err} }

// infoOf is what an entry says, nil of one that says that there is nothing.
func infoOf(e *protocol.Entry) (*FileInfo, error) {
	if e == nil || e.Deleted {
		return nil, nil
	}
	var v treeValue
	if err := protocol.Decode(e.Value, &v); err != nil {
		return nil, fmt.Errorf("reading what is said of %s: %w", e.Key, err)
	}
	if clean, err := cleanPath(e.Key); err != nil || clean != e.Key || v.Size < 0 || (v.Kind == KindFile) != v.Root.Defined() || v.Copies < 0 || v.Copies > protocol.MaxCopies || v.ModTime.Year() < 0 || v.ModTime.Year() >= 9999 {
		return nil, fmt.Errorf("what is said of %s is malformed", e.Key)
	}
	return &FileInfo{Path: e.Key, Kind: v.Kind, CID: v.Root, Size: v.Size, Mode: v.Mode & uint32(fs.ModePerm), ModTime: v.ModTime, Target: v.Target, Copies: v.Copies, By: e.Stamp.By}, nil
}

func valueFor(i *FileInfo) []byte {
	return protocol.Encode(treeValue{Kind: i.Kind, Root: i.CID, Size: i.Size, Mode: i.Mode & uint32(fs.ModePerm), ModTime: i.ModTime, Target: i.Target, Copies: i.Copies})
}

func rootFolder() *FileInfo { return &FileInfo{Path: "/", Kind: KindFolder, Mode: 0o755} }

// Stat says what is under a path. It fails with fs.ErrNotExist.
func (t *Tree) Stat(ctx context.Context, name string) (FileInfo, error) {
	clean, err := cleanPath(name)
	if err != nil {
		return FileInfo{}, err
	}
	info, err := t.stat(ctx, clean)
	if err == nil && info == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return FileInfo{}, pathError("stat", clean, err)
	}
	return *info, nil
}

func (t *Tree) stat(ctx context.Context, clean string) (*FileInfo, error) {
	if clean == "/" {
		return rootFolder(), nil
	}
	e, err := t.n.entries.Read(ctx, treeName(clean))
	if err != nil {
		return nil, err
	}
	return infoOf(e)
}

// List returns what is in a folder, by name. It fails with fs.ErrNotExist and
// ErrNotFolder.
func (t *Tree) List(ctx context.Context, name string) ([]FileInfo, error) {
	clean, err := cleanPath(name)
	if err != nil {
		return nil, err
	}
	if err := t.folderAt(ctx, clean); err != nil {
		return nil, pathError("list", clean, err)
	}
	return t.inFolder(ctx, clean)
}

// inFolder is what lies in a folder, whether there is one or not.
func (t *Tree) inFolder(ctx context.Context, clean string) ([]FileInfo, error) {
	all, err := t.n.entries.Folder(ctx, strings.TrimSuffix(clean, "/")+"/")
	if err != nil {
		return nil, pathError("list", clean, err)
	}
	var out []FileInfo
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch info, err := infoOf(all[key]); {
		case err != nil:
			t.n.log.Warn("name left out of a folder", "path", key, "error", err)
		case info != nil:
			out = append(out, *info)
		}
	}
	return out, nil
}

// folderAt fails unless there is a folder.
func (t *Tree) folderAt(ctx context.Context, clean string) error {
	switch info, err := t.stat(ctx, clean); {
	case err != nil:
		return err
	case info == nil:
		return fs.ErrNotExist
	case info.Kind != KindFolder:
		return ErrNotFolder
	}
	return nil
}

// set puts something under a path, if may, which is told what is there, nil for nothing,
// allows it.
func (t *Tree) set(ctx context.Context, info *FileInfo, may func(is *FileInfo) error) (was *FileInfo, err error) {
	if info.Path == "/" {
		return nil, fs.ErrExist
	}
	if err := t.parentOf(ctx, info.Path); err != nil {
		return nil, err
	}
	return t.setIn(ctx, info, may)
}

// parentOf fails unless the folder that a path is in is there.
func (t *Tree) parentOf(ctx context.Context, name string) error {
	parent := path.Dir(name)
	return wrapPath("open", parent, t.folderAt(ctx, parent))
}

// setIn is set for who has looked whether the folder is there.
func (t *Tree) setIn(ctx context.Context, info *FileInfo, may func(is *FileInfo) error) (was *FileInfo, err error) {
	if was, err = t.setOnly(ctx, info, may); err != nil {
		return was, err
	}
	return was, t.stillIn(ctx, info.Path, t.parentOf)
}

// setOnly is setIn for who calls stillIn afterwards.
func (t *Tree) setOnly(ctx context.Context, info *FileInfo, may func(is *FileInfo) error) (was *FileInfo, err error) {
	_, err = t.n.entries.Change(ctx, treeName(info.Path), func(e *protocol.Entry) (*protocol.Entry, error) {
		is, err := infoOf(e)
		if err != nil {
			t.n.log.Warn("a malformed name is replaced", "path", info.Path, "error", err)
		}
		if err := may(is); err != nil {
			return nil, err
		}
		was = is
		return &protocol.Entry{Value: valueFor(info)}, nil
	})
	return was, err
}

// stillIn removes a name that was set if its folder has gone meanwhile. Whoever removes the
// folder looks once more into it afterwards, and this looks whether it is still there: one of
// the two sees the other, and no name is left in no folder.
func (t *Tree) stillIn(ctx context.Context, name string, parentOf func(context.Context, string) error) error {
	err := parentOf(ctx, name)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrNotFolder) {
		return nil
	}
	if err := t.forget(ctx, name, nil); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return err
}

// parentsOnce is a parentOf for many paths, which looks for each folder once, with ctx.
func (t *Tree) parentsOnce(ctx context.Context) func(context.Context, string) error {
	type look struct {
		done chan struct{} // closed when err is set
		err  error
	}
	var mu sync.Mutex
	seen := map[string]*look{}
	return func(_ context.Context, name string) error {
		folder := path.Dir(name)
		mu.Lock()
		is, begun := seen[folder]
		if !begun {
			is = &look{done: make(chan struct{})}
			seen[folder] = is
		}
		mu.Unlock()
		if !begun {
			is.err = t.parentOf(ctx, name)
			close(is.done)
		}
		<-is.done // no sync.Once, for which simulated time would stand still
		return is.err
	}
}

// Mkdir makes a folder; with parents also those above it that are missing, and one that
// is there already is no error. It fails with fs.ErrExist, fs.ErrNotExist and ErrNotFolder.
func (t *Tree) Mkdir(ctx context.Context, name string, mode fs.FileMode, parents bool) error {
	clean, err := cleanPath(name)
	if err != nil {
		return err
	}
	if parents && clean == "/" {
		return nil
	}
	if parents {
		switch info, err := t.stat(ctx, clean); {
		case err != nil:
			return pathError("mkdir", clean, err)
		case info != nil && info.Kind == KindFolder:
			return nil
		case info != nil:
			return pathError("mkdir", clean, ErrNotFolder)
		}
		if err := t.Mkdir(ctx, path.Dir(clean), mode, true); err != nil {
			return err
		}
	}
	_, err = t.set(ctx, &FileInfo{Path: clean, Kind: KindFolder, Mode: uint32(mode.Perm()), ModTime: time.Now()}, func(is *FileInfo) error {
		switch {
		case is == nil, parents && is.Kind == KindFolder:
			return nil
		case parents:
			return ErrNotFolder
		}
		return fs.ErrExist
	})
	return wrapPath("mkdir", clean, err)
}

// wrapPath names the path, unless the error names one.
func wrapPath(op, path string, err error) error {
	var named *fs.PathError
	if err == nil || errors.As(err, &named) {
		return err
	}
	return pathError(op, path, err)
}

// Symlink makes a symbolic link, which is kept and not followed. It fails with
// fs.ErrExist and fs.ErrNotExist.
func (t *Tree) Symlink(ctx context.Context, target, name string) error {
	clean, err := cleanPath(name)
	if err != nil {
		return err
	}
	if target == "" || len(target) > maxLinkTarget || !utf8.ValidString(target) {
		return fmt.Errorf("%w: the target of a link has 1 to %d bytes of UTF-8", ErrInput, maxLinkTarget)
	}
	_, err = t.set(ctx, &FileInfo{Path: clean, Kind: KindLink, Mode: 0o777, ModTime: time.Now(), Target: target}, func(is *FileInfo) error {
		if is != nil {
			return fs.ErrExist
		}
		return nil
	})
	return wrapPath("symlink", clean, err)
}

// SetAttributes says anew what a file or folder is without its content.
// Nil leaves a thing as it is. It fails with fs.ErrNotExist.
func (t *Tree) SetAttributes(ctx context.Context, name string, mode *fs.FileMode, modTime *time.Time) error {
	clean, err := cleanPath(name)
	if err != nil || clean == "/" {
		return err
	}
	_, err = t.n.entries.Change(ctx, treeName(clean), func(e *protocol.Entry) (*protocol.Entry, error) {
		is, err := infoOf(e)
		switch {
		case err != nil:
			return nil, err
		case is == nil:
			return nil, fs.ErrNotExist
		}
		if mode != nil {
			is.Mode = uint32(mode.Perm())
		}
		if modTime != nil {
			is.ModTime = *modTime
		}
		return &protocol.Entry{Value: valueFor(is)}, nil
	})
	return wrapPath("set", clean, err)
}

// Remove removes a file, link or empty folder; with all also what is in a folder. It
// fails with fs.ErrNotExist and ErrNotEmpty.
func (t *Tree) Remove(ctx context.Context, name string, all bool) error {
	clean, err := cleanPath(name)
	if err != nil {
		return err
	}
	if clean == "/" {
		return fmt.Errorf("%w: / cannot be removed", ErrInput)
	}
	info, err := t.stat(ctx, clean)
	switch {
	case err != nil:
		return pathError("remove", clean, err)
	case info == nil:
		return pathError("remove", clean, fs.ErrNotExist)
	}
	if info.Kind == KindFolder {
		in, err := t.List(ctx, clean)
		if err != nil {
			return err
		}
		if len(in) > 0 && !all {
			return pathError("remove", clean, ErrNotEmpty)
		}
		if err := eachOf(ctx, in, func(ctx context.Context, i FileInfo) error {
			err := t.Remove(ctx, i.Path, true)
			if errors.Is(err, fs.ErrNotExist) {
				return nil // somebody else was faster
			}
			return err
		}); err != nil {
			return err
		}
	}
	if err := t.forget(ctx, clean, nil); err != nil || info.Kind != KindFolder {
		return wrapPath("remove", clean, err)
	}
	return t.removeLate(ctx, *info, all)
}

// removeLate removes what was put into a folder while that was removed; a folder that was
// to be empty is there again.
func (t *Tree) removeLate(ctx context.Context, folder FileInfo, all bool) error {
	in, err := t.inFolder(ctx, folder.Path)
	if err != nil || len(in) == 0 {
		return err
	}
	if !all {
		_, err := t.set(ctx, &folder, func(*FileInfo) error { return nil })
		return pathError("remove", folder.Path, cmp.Or(err, ErrNotEmpty))
	}
	return eachOf(ctx, in, func(ctx context.Context, i FileInfo) error {
		if err := t.Remove(ctx, i.Path, true); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil // who put it there has seen it, too
	})
}

// A name whose removal is in doubt is removed again, so often: of ten thousand in a
// folder, one that was slow shall not leave the others.
const (
	forgetTries = 3
	forgetWait  = 250 * time.Millisecond
)

// same reports whether two names say the same, wherever they are.
func same(i, o *FileInfo) bool {
	return i.Kind == o.Kind && i.CID == o.CID && i.Target == o.Target && i.Mode == o.Mode && i.ModTime.Equal(o.ModTime)
}

// errChanged says that something else is under a name than what was to be removed.
var errChanged = errors.New("it was changed meanwhile")

// forget removes one name; with only, unless something else is under it.
func (t *Tree) forget(ctx context.Context, clean string, only *FileInfo) error {
	var was *FileInfo
	for try := 1; ; try++ {
		_, err := t.n.entries.Change(ctx, treeName(clean), func(e *protocol.Entry) (*protocol.Entry, error) {
			is, err := infoOf(e)
			if err == nil && is == nil {
				return nil, fs.ErrNotExist
			}
			if only != nil && (is == nil || !same(is, only)) {
				return nil, errChanged
			}
			was = is
			return &protocol.Entry{Deleted: true}, nil
		})
		if try > 1 && errors.Is(err, fs.ErrNotExist) {
			err = nil // it was removed before
		}
		if err == nil {
			t.letGo(ctx, was, "")
		}
		if !errors.Is(err, ErrMaybe) || try == forgetTries {
			return err
		}
		select {
		case <-time.After(forgetWait):
		case <-ctx.Done():
			return err
		}
	}
}
