package unixfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/base/iofs"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// errSymlink is returned for opening a symbolic link. Like Import and Export, an FS does not follow
// them.
var errSymlink = errors.New("it is a symbolic link, which is not followed: it could lead anywhere")

// errDirectory is returned for reading the bytes of a directory.
var errDirectory = errors.New("it is a folder")

// maxDirectory limits the entries in a directory listing. It exceeds the number of parts in a job's
// result.
const maxDirectory = 1 << 18

// FS presents the DAG under a root as a read-only file system. The root is a directory, or a file
// named ".". The Sys method of an fs.FileInfo returns its protocol.CID. There are no timestamps,
// files have mode 0444, and directories have mode 0555. Symbolic links are listed but cannot be
// opened.
//
// An FS reads only the blocks that a call needs. File sizes in a listing are the directory's
// claims, and are checked when a file is read. An FS is safe for concurrent use. Its files are not,
// except for ReadAt.
type FS struct {
	ctx  context.Context // the caller's context, which cancels every read; see File
	get  dag.Getter
	root protocol.CID
}

var (
	_ fs.ReadDirFS  = (*FS)(nil)
	_ fs.StatFS     = (*FS)(nil)
	_ io.ReadSeeker = (*openFile)(nil)
	_ io.ReaderAt   = (*openFile)(nil)
)

// NewFS returns the file system under root. It does not read any blocks.
func NewFS(ctx context.Context, get dag.Getter, root protocol.CID) *FS {
	return &FS{ctx: ctx, get: get, root: root}
}

// Open implements fs.FS. A regular file also implements io.ReadSeeker and io.ReaderAt, and stops
// fetching blocks when it is closed.
func (f *FS) Open(name string) (fs.File, error) {
	info, n, err := f.find("open", name)
	switch {
	case err != nil:
		return nil, err
	case n.isDir():
		return f.openDirectory(name, info, n), nil
	case !n.isFile():
		return nil, &fs.PathError{Op: "open", Path: name, Err: errSymlink}
	}
	ctx, cancel := context.WithCancel(f.ctx)
	return &openFile{File: fileOf(ctx, f.get, span{node: n}), info: info, cancel: cancel}, nil
}

// Stat implements fs.StatFS.
func (f *FS) Stat(name string) (fs.FileInfo, error) {
	info, _, err := f.find("stat", name)
	if err != nil {
		return nil, err
	}
	return info, nil
}

// ReadDir implements fs.ReadDirFS.
func (f *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	info, n, err := f.find("readdir", name)
	if err != nil {
		return nil, err
	}
	return f.openDirectory(name, info, n).ReadDir(-1)
}

// find resolves name and wraps any error in an fs.PathError.
func (f *FS) find(op, name string) (iofs.Info, *Node, error) {
	info, n, err := iofs.Info{}, (*Node)(nil), fs.ErrInvalid
	if fs.ValidPath(name) {
		info, n, err = f.descend(name)
	}
	if err != nil {
		return iofs.Info{}, nil, &fs.PathError{Op: op, Path: name, Err: err}
	}
	return info, n, nil
}

// descend walks down from the root along a valid path.
func (f *FS) descend(name string) (iofs.Info, *Node, error) {
	c := f.root
	n, err := GetNode(f.ctx, f.get, c)
	if err != nil || name == "." {
		return infoOf(".", c, n), n, err
	}
	for part := range strings.SplitSeq(name, "/") {
		if !n.isDir() {
			return iofs.Info{}, nil, fs.ErrNotExist
		}
		l, err := n.lookup(f.ctx, f.get, part)
		if err != nil {
			return iofs.Info{}, nil, err
		}
		c = l.CID
		if n, err = GetNode(f.ctx, f.get, c); err != nil {
			return iofs.Info{}, nil, err
		}
	}
	return infoOf(path.Base(name), c, n), n, nil
}

// entryInfo describes a directory entry. A raw block is a file whose size is in the link, so it is
// not fetched.
func (f *FS) entryInfo(l dag.Link) (iofs.Info, error) {
	if l.CID.Codec() == protocol.CodecRaw && l.Total > 0 && l.Total <= protocol.MaxBlock {
		return iofs.Info{Base: l.Name, Source: l.CID, Bits: fileMode, Bytes: int64(l.Total)}, nil
	}
	n, err := GetNode(f.ctx, f.get, l.CID)
	return infoOf(l.Name, l.CID, n), err
}

// The modes of the entries in an FS.
const (
	fileMode      fs.FileMode = 0o444
	directoryMode             = fs.ModeDir | 0o555
	linkMode                  = fs.ModeSymlink | 0o777
)

// infoOf describes a node, which may be nil.
func infoOf(name string, c protocol.CID, n *Node) iofs.Info {
	info := iofs.Info{Base: name, Source: c}
	switch {
	case n == nil:
	case n.isDir():
		info.Bits = directoryMode
	case n.isFile():
		info.Bits, info.Bytes = fileMode, n.Size
	default:
		info.Bits = linkMode
	}
	return info
}

// openFile is an open regular file of an FS.
type openFile struct {
	*File
	info   iofs.Info
	cancel context.CancelFunc
}

func (f *openFile) Stat() (fs.FileInfo, error) { return f.info, nil }

// Close cancels read-ahead. It never fails.
func (f *openFile) Close() error {
	f.cancel()
	return nil
}

// openDirectory opens the directory n.
func (f *FS) openDirectory(name string, info iofs.Info, n *Node) fs.ReadDirFile {
	failed := func(name string, err error) error {
		if err == nil {
			return nil
		}
		return &fs.PathError{Op: "readdir", Path: name, Err: err}
	}
	return &iofs.Dir[dag.Link]{
		Self: info, ReadErr: &fs.PathError{Op: "read", Path: name, Err: errDirectory},
		List: func() ([]dag.Link, error) {
			links, err := n.entries(f.ctx, f.get, new(maxDirectory))
			return links, failed(name, err)
		},
		Describe: func(l dag.Link) (iofs.Info, error) {
			info, err := f.entryInfo(l)
			return info, failed(path.Join(name, l.Name), err)
		},
	}
}
