package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// putBatch bounds the files of a folder that are handed to others together.
const putBatch = 256

// Open opens a file for reading. The reader fetches what is read; it is for one
// goroutine at a time, but for ReadAt. It fails with fs.ErrNotExist and ErrIsFolder.
func (t *Tree) Open(ctx context.Context, name string) (*storage.File, FileInfo, error) {
	info, err := t.Stat(ctx, name)
	if err != nil {
		return nil, info, err
	}
	f, err := t.open(ctx, info)
	return f, info, wrapPath("open", info.Path, err)
}

func (t *Tree) open(ctx context.Context, info FileInfo) (*storage.File, error) {
	switch info.Kind {
	case KindFolder:
		return nil, ErrIsFolder
	case KindLink:
		return nil, fmt.Errorf("%w: a symbolic link to %s, which is not followed", ErrInput, info.Target)
	}
	if err := checkCID(info.CID); err != nil {
		return nil, err
	}
	f, err := storage.NewFile(ctx, t.n.anywhere(ctx, []protocol.CID{info.CID}), info.CID)
	if err != nil {
		return nil, notFound(info.CID, err)
	}
	return f, nil
}

// Write makes a file of all that r gives, with the mode and, unless it is zero, the time
// of info, and replaces one that is there. It returns what is under the path then: until
// it has returned, what was there is there. It fails with ErrIsFolder and fs.ErrNotExist.
func (t *Tree) Write(ctx context.Context, info FileInfo, r io.Reader) (FileInfo, error) {
	clean, err := cleanPath(info.Path)
	if err != nil {
		return info, err
	}
	if err := t.parentOf(ctx, clean); err != nil { // before all of it is read
		return info, err
	}
	return t.write(ctx, info, r, func(info FileInfo) (FileInfo, error) {
		defer t.n.store.Guard([]protocol.CID{info.CID})()
		if err := t.Link(ctx, info); err != nil {
			return info, err
		}
		return t.Stat(ctx, info.Path)
	})
}

// WriteHere is Write that does not wait for the copies: the file is in the tree, for all to
// read, and on the disk of this node alone. Copied waits for them.
func (t *Tree) WriteHere(ctx context.Context, info FileInfo, r io.Reader) (FileInfo, error) {
	return t.write(ctx, info, r, func(info FileInfo) (FileInfo, error) {
		info, err := linked(info)
		if err != nil {
			return info, err
		}
		until := t.n.absolute().Add(keptFor) // should this node start again before there are copies
		if err := t.n.store.Lease(forPin+info.CID.String(), []protocol.CID{info.CID}, nil, until); err != nil {
			return info, wrapPath("write", info.Path, err)
		}
		release := t.n.store.Guard([]protocol.CID{info.CID})
		if err := t.name(ctx, &info); err != nil {
			release()
			return info, wrapPath("write", info.Path, err)
		}
		t.n.later.add(info, release)
		info.By, info.New = t.n.id, false
		return info, nil
	})
}

// write stores what r gives, and has the file named.
func (t *Tree) write(ctx context.Context, info FileInfo, r io.Reader, name func(FileInfo) (FileInfo, error)) (FileInfo, error) {
	clean, err := cleanPath(info.Path)
	if err != nil {
		return info, err
	}
	hold := t.n.store.Hold()
	defer hold.Release()
	info.CID, info.Size, err = storage.Write(ctx, hold, r)
	if err != nil {
		return info, wrapPath("write", clean, err)
	}
	if info.ModTime.IsZero() {
		info.ModTime = time.Now()
	}
	info.Path = clean
	return name(info)
}

// counted notes with how many copies some more files are held.
func counted(d *Transferred, held, wanted int) {
	if d.CopiesWanted == 0 || held-wanted < d.Copies-d.CopiesWanted {
		d.Copies, d.CopiesWanted = held, wanted
	}
}

// Put puts the file or folder at a path of this machine under a path of the tree, where
// nothing is; with Force, files are replaced and folders merged. Symbolic links
// in a folder are kept as such. Put again after it was broken off, it goes on: with Force,
// what is there already is not sent again. It fails with fs.ErrExist, ErrInput, and as Link does.
func (t *Tree) Put(ctx context.Context, local, name string, o PutOptions, progress Progress) (Transferred, error) {
	clean, err := cleanPath(name)
	if err != nil {
		return Transferred{}, err
	}
	if o.Copies, err = copiesAsked(o.Copies); err != nil {
		return Transferred{}, err
	}
	switch is, err := t.stat(ctx, clean); {
	case err != nil:
		return Transferred{}, pathError("put", clean, err)
	case is != nil && !o.Force:
		return Transferred{}, pathError("put", clean, fs.ErrExist)
	}
	p := putting{t: t, o: o, progress: progress}
	if err := p.scan(ctx, local); err != nil {
		return p.done, err
	}
	return p.run(ctx, clean)
}

// putting is one Put.
type putting struct {
	t        *Tree
	o        PutOptions
	progress Progress
	found    []foundFile
	total    int64
	moved    atomic.Int64
	done     Transferred
}

// foundFile is something to be put.
type foundFile struct {
	local string
	below string // the path below the one that is put, "." for itself
	info  fs.FileInfo
}

// scan lists what is to be put: folders before what is in them.
func (p *putting) scan(ctx context.Context, local string) error {
	if is, err := os.Lstat(local); err == nil && is.Mode().Type() == fs.ModeSymlink && !p.o.KeepLink {
		if local, err = filepath.EvalSymlinks(local); err != nil { // the walk does not follow it
			return err
		}
	}
	return filepath.WalkDir(local, func(at string, d fs.DirEntry, err error) error {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		switch kind := info.Mode().Type(); {
		case len(at)-len(local) > protocol.MaxEntryKey:
			return fmt.Errorf("%w: %s lies too deep: paths of the shared tree have at most %d bytes", ErrInput, storage.ShortPath(at), protocol.MaxEntryKey)
		case !utf8.ValidString(d.Name()):
			return fmt.Errorf("%w: the name of %q is not text (UTF-8); rename it", ErrInput, at)
		case kind != 0 && kind != fs.ModeDir && kind != fs.ModeSymlink:
			return fmt.Errorf("%w: %s is %s; only files, folders and symbolic links can be put, so remove it or copy what it stands for", ErrInput, at, storage.KindOf(kind))
		case kind == 0 && mesh.IsKey(at):
			return keyError(at)
		case kind == 0:
			p.total += info.Size()
		}
		below, err := filepath.Rel(local, at)
		if err != nil {
			return err
		}
		p.found = append(p.found, foundFile{at, filepath.ToSlash(below), info})
		return nil
	})
}

func (p *putting) run(ctx context.Context, clean string) (Transferred, error) {
	var files []foundFile
	for _, f := range p.found {
		to := path.Join(clean, f.below)
		var err error
		switch f.info.Mode().Type() {
		case fs.ModeDir:
			err = p.t.Mkdir(ctx, to, f.info.Mode(), false)
			if errors.Is(err, fs.ErrExist) {
				err = p.t.folderAt(ctx, to)
			}
			p.done.Folders++
		case fs.ModeSymlink:
			err = p.link(ctx, f, to)
			p.done.Links++
		default:
			files = append(files, f)
		}
		if err != nil {
			return p.done, wrapPath("put", to, err)
		}
	}
	for some := range slices.Chunk(files, putBatch) {
		if err := p.batch(ctx, some, clean); err != nil {
			return p.done, err
		}
	}
	return p.done, nil
}

func (p *putting) link(ctx context.Context, f foundFile, to string) error {
	target, err := os.Readlink(f.local)
	if err != nil {
		return err
	}
	err = p.t.Symlink(ctx, target, to)
	if errors.Is(err, fs.ErrExist) && p.o.Force {
		if is, e := p.t.Stat(ctx, to); e == nil && is.Kind == KindLink && is.Target == target {
			return nil
		}
		if e := p.t.Remove(ctx, to, false); e != nil {
			return e
		}
		err = p.t.Symlink(ctx, target, to)
	}
	return err
}

// batch imports some files, has them held, and names them.
func (p *putting) batch(ctx context.Context, files []foundFile, clean string) error {
	hold := p.t.n.store.Hold()
	defer hold.Release()
	fresh := &freshBlocks{store: p.t.n.store, hold: hold}
	infos := make([]FileInfo, len(files))
	for i, f := range files {
		before := p.moved.Load()
		imported, err := storage.Import(ctx, fresh, f.local, func(bytes int64) { p.tell(before + bytes) })
		if err != nil {
			fresh.discard(ctx, p.t.n.log) // what did not fit must not fill the disk
			return err
		}
		p.moved.Store(before + imported.Bytes)
		infos[i] = FileInfo{
			Path: path.Join(clean, f.below), Kind: KindFile, CID: imported.Root, Size: imported.Bytes,
			Mode: uint32(f.info.Mode().Perm()), ModTime: f.info.ModTime(), Copies: p.o.Copies, New: !p.o.Force,
		}
	}
	infos, err := p.lacking(ctx, infos)
	if err != nil || len(infos) == 0 {
		return err
	}
	roots := make([]protocol.CID, len(infos))
	for i, info := range infos {
		roots[i] = info.CID
	}
	slices.Sort(roots)
	roots = slices.Compact(roots)
	defer p.t.n.store.Guard(roots)()
	held, err := p.t.n.placeKept(ctx, roots, infos[0].Copies)
	if err != nil {
		return err
	}
	counted(&p.done, held, min(infos[0].Copies, len(p.t.n.storingIn(""))))
	if err := p.t.nameAll(ctx, infos); err != nil {
		return err
	}
	for _, info := range infos {
		p.done.Files++
		p.done.Bytes += info.Size
	}
	return nil
}

// lacking leaves out files that are there already, as they are: a put that was broken
// off goes on so.
func (p *putting) lacking(ctx context.Context, infos []FileInfo) ([]FileInfo, error) {
	if !p.o.Force {
		return infos, nil
	}
	there := make([]bool, len(infos))
	err := eachOf(ctx, indexes(len(infos)), func(ctx context.Context, i int) error {
		is, err := p.t.stat(ctx, infos[i].Path)
		there[i] = err == nil && is != nil && is.Kind == KindFile && is.CID == infos[i].CID && is.Copies == infos[i].Copies && is.Mode == infos[i].Mode
		return err
	})
	var out []FileInfo
	for i, info := range infos {
		if there[i] {
			p.done.Skipped++
		} else {
			out = append(out, info)
		}
	}
	return out, err
}

func indexes(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

func (p *putting) tell(moved int64) {
	if p.progress != nil {
		p.progress(moved, p.total)
	}
}

// Read writes a range of a file's content, as info has it, to w: what of it is there,
// where it goes beyond the end. A length below 0 is all that follows.
func (t *Tree) Read(ctx context.Context, info FileInfo, offset, length int64, w io.Writer) error {
	f, err := t.open(ctx, info)
	if err != nil {
		return wrapPath("read", info.Path, err)
	}
	if offset < 0 {
		return fmt.Errorf("%w: a range cannot begin before the file does", ErrInput)
	}
	if offset >= f.Size() {
		return nil
	}
	if length < 0 || length > f.Size()-offset {
		length = f.Size() - offset
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	f.ReadAheadUntil(offset + length)
	if _, err := io.CopyN(w, f, length); err != nil {
		return wrapPath("read", info.Path, notFound(info.CID, err))
	}
	return nil
}
