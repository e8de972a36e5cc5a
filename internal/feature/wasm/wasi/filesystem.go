package wasi

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// fileSystem presents a program's files to a module as one read-only directory. Only these names
// can be opened, whereas a module could escape from a mounted directory. Times, owners and order
// are normalized so that they are the same on every machine.
type fileSystem struct{ files []subprocess.File } // sorted by name

func newFileSystem(files []subprocess.File) fs.FS {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b subprocess.File) int { return cmp.Compare(a.Name, b.Name) })
	return fileSystem{files}
}

func (f fileSystem) Open(name string) (fs.File, error) {
	if name == "." {
		return &rootDir{files: f.files}, nil
	}
	i, ok := slices.BinarySearchFunc(f.files, name, func(f subprocess.File, name string) int { return cmp.Compare(f.Name, name) })
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	file, err := os.Open(f.files[i].Path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return namedFile{file, f.files[i]}, nil
}

// namedFile is an open file that reports the name the program knows it by.
type namedFile struct {
	*os.File
	file subprocess.File
}

func (f namedFile) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return fileInfo{f.file, info.Size()}, nil
}

// fileInfo describes one of the files, or the root directory if its name is ".".
type fileInfo struct {
	subprocess.File
	size int64
}

func (i fileInfo) Name() string       { return i.File.Name }
func (i fileInfo) Size() int64        { return i.size }
func (i fileInfo) ModTime() time.Time { return time.Unix(0, 0) }
func (i fileInfo) IsDir() bool        { return i.File.Name == "." }
func (i fileInfo) Sys() any           { return nil }
func (i fileInfo) Mode() fs.FileMode {
	switch {
	case i.IsDir():
		return fs.ModeDir | 0o500
	case i.Exec:
		return 0o500
	}
	return 0o400
}

// rootDir is the root directory of a fileSystem.
type rootDir struct {
	files []subprocess.File
	next  int
}

func (r *rootDir) Stat() (fs.FileInfo, error) { return fileInfo{File: subprocess.File{Name: "."}}, nil }
func (r *rootDir) Close() error               { return nil }
func (r *rootDir) Read([]byte) (int, error) {
	return 0, &fs.PathError{Op: "read", Path: "/", Err: fs.ErrInvalid}
}

func (r *rootDir) ReadDir(n int) ([]fs.DirEntry, error) {
	left := r.files[r.next:]
	if n > 0 && len(left) == 0 {
		return nil, io.EOF
	}
	if n > 0 && len(left) > n {
		left = left[:n]
	}
	r.next += len(left)
	entries := make([]fs.DirEntry, 0, len(left))
	for _, f := range left {
		info, err := os.Stat(f.Path)
		if err != nil {
			return nil, &fs.PathError{Op: "read", Path: f.Name, Err: fs.ErrNotExist}
		}
		entries = append(entries, fs.FileInfoToDirEntry(fileInfo{f, info.Size()}))
	}
	return entries, nil
}
