package webdav

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"os"
	"path"
	"time"

	"golang.org/x/net/webdav"

	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/node"
)

// files is the tree as x/net/webdav wants it.
type files struct{ tree *treefs.FS }

// find is what is shown under a path.
func (f files) find(ctx context.Context, name string) (node.FileInfo, error) {
	info, err := f.tree.Stat(ctx, name)
	if err == nil && info.Kind == node.KindLink {
		err = &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
	}
	return info, err
}

func (f files) Stat(ctx context.Context, name string) (os.FileInfo, error) {
	info, err := f.find(ctx, name)
	if err != nil {
		return nil, note(ctx, err)
	}
	return stat{info}, nil
}

func (f files) Mkdir(ctx context.Context, name string, mode os.FileMode) error {
	return note(ctx, f.tree.Mkdir(ctx, name, mode&^umask))
}

// umask is taken from the modes of new files and folders: the library asks for all.
const umask = 0o022

// RemoveAll leaves a file that the rest of the request replaces: so it is there until then.
func (f files) RemoveAll(ctx context.Context, name string) error {
	if callOf(ctx).replaces {
		if info, err := f.find(ctx, name); err == nil && info.Kind == node.KindFile {
			return nil
		}
	}
	return note(ctx, f.tree.Remove(ctx, name, true))
}

func (f files) Rename(ctx context.Context, from, to string) error {
	if _, err := f.find(ctx, from); err != nil {
		return note(ctx, err)
	}
	if err := f.mayPut(ctx, to); err != nil {
		return note(ctx, err)
	}
	return note(ctx, f.tree.Rename(ctx, from, to, true))
}

// mayPut fails where there is a link.
func (f files) mayPut(ctx context.Context, name string) error {
	info, err := f.tree.Stat(ctx, name)
	if err == nil && info.Kind == node.KindLink {
		return fmt.Errorf("%s is a symbolic link, which is not shown and not replaced here: %w", name, fs.ErrPermission)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (f files) OpenFile(ctx context.Context, name string, flags int, mode os.FileMode) (webdav.File, error) {
	if flags&os.O_TRUNC == 0 { // PROPPATCH opens with O_RDWR, but does not upload
		r, err := f.open(ctx, name)
		return r, note(ctx, err)
	}
	if err := f.mayPut(ctx, name); err != nil {
		return nil, note(ctx, err)
	}
	switch info, err := f.tree.Stat(ctx, path.Dir(path.Clean(name))); {
	case err != nil:
		return nil, note(ctx, err)
	case info.Kind != node.KindFolder:
		return nil, note(ctx, fs.ErrNotExist) // 409
	}
	return &upload{ctx: ctx, tree: f.tree, name: name, mode: mode &^ umask}, nil
}

func (f files) open(ctx context.Context, name string) (webdav.File, error) {
	info, err := f.find(ctx, name)
	if err != nil {
		return nil, err
	}
	d := &download{ctx: ctx, tree: f.tree, name: name, info: info}
	if info.Kind == node.KindFile {
		d.h, err = f.tree.Open(ctx, name, os.O_RDONLY, 0)
		if err != nil {
			return nil, err
		}
		d.info = d.h.Stat()
	}
	return d, nil
}

// download is a file or folder that is read, by one request.
type download struct {
	ctx  context.Context // of the request: the interface has none
	tree *treefs.FS
	name string
	info node.FileInfo
	h    *treefs.Handle // of a file
	at   int64
}

func (d *download) Read(p []byte) (int, error) {
	if d.h == nil {
		return 0, node.ErrIsFolder
	}
	n, err := d.h.ReadAt(d.ctx, p, d.at)
	d.at += int64(n)
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, note(d.ctx, err)
}

func (d *download) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += d.at
	case io.SeekEnd:
		offset += d.info.Size
	}
	if offset < 0 {
		return 0, node.ErrInput
	}
	d.at = offset
	return offset, nil
}

// Readdir returns all that is shown in a folder.
func (d *download) Readdir(int) ([]fs.FileInfo, error) {
	all, err := d.tree.List(d.ctx, d.name)
	if err != nil {
		return nil, note(d.ctx, err)
	}
	var out []fs.FileInfo
	for _, info := range all {
		if info.Kind != node.KindLink {
			out = append(out, stat{info})
		}
	}
	return out, nil
}

func (d *download) Stat() (fs.FileInfo, error) { return stat{d.info}, nil }
func (d *download) Write([]byte) (int, error)  { return 0, treefs.ErrReadOnly }

func (d *download) Close() error {
	if d.h == nil {
		return nil
	}
	return d.h.Close(d.ctx)
}

// upload is a file that is put, by one request. The library copies to it, which is why it
// learns whether all has come: the tree is not told of a part.
type upload struct {
	ctx  context.Context // of the request: the interface has none
	tree *treefs.FS
	name string
	mode fs.FileMode
	info node.FileInfo
	done bool // or failed
}

// ReadFrom is what io.Copy calls.
func (u *upload) ReadFrom(r io.Reader) (int64, error) {
	u.done = true
	var err error
	u.info, err = u.tree.Put(u.ctx, u.name, u.mode, callOf(u.ctx).base, r)
	return u.info.Size, note(u.ctx, err)
}

// Close makes an empty file, as a lock of nothing does, if nothing was put.
func (u *upload) Close() error {
	if u.done {
		return nil
	}
	_, err := u.ReadFrom(bytes.NewReader(nil))
	return err
}

func (u *upload) Stat() (fs.FileInfo, error)         { return stat{u.info}, nil }
func (u *upload) Read([]byte) (int, error)           { return 0, fs.ErrInvalid }
func (u *upload) Write([]byte) (int, error)          { return 0, fs.ErrInvalid }
func (u *upload) Seek(int64, int) (int64, error)     { return 0, fs.ErrInvalid }
func (u *upload) Readdir(int) ([]fs.FileInfo, error) { return nil, fs.ErrInvalid }

// stat is what is under a path, as package io/fs says it.
type stat struct{ info node.FileInfo }

func (s stat) Name() string { return path.Base(s.info.Path) }
func (s stat) Size() int64  { return s.info.Size }
func (s stat) IsDir() bool  { return s.info.Kind == node.KindFolder }
func (s stat) Sys() any     { return nil }

func (s stat) Mode() fs.FileMode {
	mode := fs.FileMode(s.info.Mode).Perm()
	if s.IsDir() {
		mode |= fs.ModeDir
	}
	return mode
}

func (s stat) ModTime() time.Time {
	if s.info.ModTime.IsZero() {
		return time.Unix(0, 0) // of the topmost folder; dates of HTTP do not reach further back
	}
	return s.info.ModTime
}

// ETag is the name of a file's content.
func (s stat) ETag(context.Context) (string, error) {
	if !s.info.CID.Defined() {
		return "", webdav.ErrNotImplemented
	}
	return `"` + s.info.CID.String() + `"`, nil
}

// ContentType is that of the name: to look into each file of a folder would fetch them all.
func (s stat) ContentType(context.Context) (string, error) {
	if kind := mime.TypeByExtension(path.Ext(s.info.Path)); kind != "" {
		return kind, nil
	}
	return "application/octet-stream", nil
}
