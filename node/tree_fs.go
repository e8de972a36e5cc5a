package node

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/meshnode/meshnode/internal/base/iofs"
	"github.com/meshnode/meshnode/storage"
)

// TreeFS presents the shared tree as an fs.FS, for fs.WalkDir, fs.Glob, http.FS, template.ParseFS,
// os.CopyFS and the like. Its names follow io/fs, so /data/x in the tree is "data/x". It follows
// symbolic links that stay inside the tree.
//
// An open file implements io.Seeker and io.ReaderAt, fetches only what is read, and does not see
// later writes. The Sys method of a fs.FileInfo returns the tree's FileInfo, which has the CID. To
// write a file, use Tree.Create.
//
// Methods fail with a *fs.PathError that wraps fs.ErrNotExist, fs.ErrInvalid or an error of Tree. A
// TreeFS is safe for concurrent use. Its open files and directories are not, except for ReadAt.
type TreeFS struct {
	ctx  context.Context // the caller's, because the methods of io/fs take none
	tree *Tree
}

var (
	_ fs.ReadDirFS  = (*TreeFS)(nil)
	_ fs.ReadFileFS = (*TreeFS)(nil)
	_ fs.StatFS     = (*TreeFS)(nil)
	_ fs.ReadLinkFS = (*TreeFS)(nil)
	_ io.ReadSeeker = (*openFile)(nil)
	_ io.ReaderAt   = (*openFile)(nil)
)

// FS returns the tree as a file system that works until ctx is canceled.
func (t *Tree) FS(ctx context.Context) *TreeFS { return &TreeFS{ctx: ctx, tree: t} }

// fsError returns err as a *fs.PathError for the name that the caller used, or nil if err is nil.
func fsError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if at, ok := errors.AsType[*fs.PathError](err); ok && at.Path == treePath(name) {
		err = at.Err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

func treePath(name string) string { return path.Join("/", name) }

// find resolves a name, following symbolic links.
func (f *TreeFS) find(op, name string) (FileInfo, error) {
	if !fs.ValidPath(name) {
		return FileInfo{}, fsError(op, name, fs.ErrInvalid)
	}
	info, err := ResolveTree(f.ctx, f.tree, treePath(name))
	return info, fsError(op, name, err)
}

// Open implements fs.FS.
func (f *TreeFS) Open(name string) (fs.File, error) {
	info, err := f.find("open", name)
	if err != nil {
		return nil, err
	}
	if info.Kind == KindFolder {
		return f.openDir(name, info), nil
	}
	ctx, cancel := context.WithCancel(f.ctx)
	file, err := f.tree.n.core.Files.Open(ctx, info)
	if err != nil {
		cancel()
		return nil, fsError("open", name, err)
	}
	return &openFile{File: file, info: fsInfo(name, info), cancel: cancel}, nil
}

// Stat implements fs.StatFS.
func (f *TreeFS) Stat(name string) (fs.FileInfo, error) {
	info, err := f.find("stat", name)
	if err != nil {
		return nil, err
	}
	return fsInfo(name, info), nil
}

// ReadDir implements fs.ReadDirFS.
func (f *TreeFS) ReadDir(name string) ([]fs.DirEntry, error) {
	info, err := f.find("readdir", name)
	if err != nil {
		return nil, err
	}
	return f.openDir(name, info).ReadDir(-1)
}

// ReadFile implements fs.ReadFileFS. It grows its buffer as data arrives, because the recorded size
// comes from another node.
func (f *TreeFS) ReadFile(name string) ([]byte, error) {
	file, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	return data, fsError("read", name, err)
}

// Lstat implements fs.ReadLinkFS.
func (f *TreeFS) Lstat(name string) (fs.FileInfo, error) {
	info, err := f.linkAt("lstat", name)
	if err != nil {
		return nil, err
	}
	return fsInfo(name, info), nil
}

// ReadLink implements fs.ReadLinkFS.
func (f *TreeFS) ReadLink(name string) (string, error) {
	info, err := f.linkAt("readlink", name)
	if err == nil && info.Kind != KindLink {
		err = fsError("readlink", name, fs.ErrInvalid)
	}
	return info.Target, err
}

// linkAt is like find, but does not follow a link in the last element.
func (f *TreeFS) linkAt(op, name string) (FileInfo, error) {
	if name == "." || !fs.ValidPath(name) {
		return f.find(op, name)
	}
	info, err := f.find(op, path.Dir(name))
	if err == nil {
		info, err = f.tree.Stat(f.ctx, path.Join(info.Path, path.Base(name)))
	}
	return info, fsError(op, name, err)
}

// fsInfo describes an entry under the name that was requested, which may be that of a link.
func fsInfo(name string, info FileInfo) iofs.Info {
	mode := fs.FileMode(info.Mode)
	switch info.Kind {
	case KindFolder:
		mode |= fs.ModeDir
	case KindLink:
		mode |= fs.ModeSymlink
	}
	return iofs.Info{Base: path.Base(name), Bytes: info.Size, Bits: mode, Modified: info.ModTime, Source: info}
}

// openFile is a file of a TreeFS.
type openFile struct {
	*storage.File
	info   iofs.Info
	cancel context.CancelFunc
}

func (f *openFile) Stat() (fs.FileInfo, error) { return f.info, nil }

// Close cancels the read-ahead. It never fails.
func (f *openFile) Close() error {
	f.cancel()
	return nil
}

// openDir opens the directory to which a name resolves.
func (f *TreeFS) openDir(name string, info FileInfo) fs.ReadDirFile {
	return &iofs.Dir[FileInfo]{
		Self: fsInfo(name, info), ReadErr: fsError("read", name, ErrIsFolder),
		List: func() ([]FileInfo, error) {
			all, err := f.tree.List(f.ctx, info.Path)
			return all, fsError("readdir", name, err)
		},
		Describe: func(entry FileInfo) (iofs.Info, error) { return fsInfo(entry.Path, entry), nil },
	}
}

// Create returns a writer that creates or replaces a file. The file is in the tree, with its
// copies, once Close has succeeded. Canceling ctx before that leaves the tree unchanged; the caller
// must do one or the other. Create fails with ErrIsFolder and fs.ErrNotExist. To set the mode, the
// time or the number of copies, use Write.
func (t *Tree) Create(ctx context.Context, name string) (io.WriteCloser, error) {
	clean, err := t.n.core.Files.CheckCreate(ctx, name)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	c := &fileWriter{PipeWriter: w, done: make(chan struct{})}
	c.stopWatch = context.AfterFunc(ctx, func() { _ = w.CloseWithError(context.Cause(ctx)) })
	go func() {
		defer close(c.done)
		_, c.err = t.Write(ctx, FileInfo{Path: clean, Mode: 0o644}, r)
		_ = r.CloseWithError(c.err) // further writes fail with this error
	}()
	return c, nil
}

// fileWriter is the writer that Create returns.
type fileWriter struct {
	*io.PipeWriter
	stopWatch func() bool   // stops watching the context
	done      chan struct{} // closed when err is set
	err       error
}

func (c *fileWriter) Close() error {
	if c.stopWatch() { // otherwise a partial file would pass for a complete one
		_ = c.PipeWriter.Close()
	}
	<-c.done
	return c.err
}
