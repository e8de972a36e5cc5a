package shellcmd

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// Attrs are the attributes that a file keeps when it is copied to or from a worker.
type Attrs struct {
	Perm    uint32 `cbor:"1,keyasint"` // permission bits
	Seconds int64  `cbor:"2,keyasint"` // modification time, since the Unix epoch
	Nanos   int32  `cbor:"3,keyasint"`
}

// NewAttrs returns the attributes of a file with that mode and modification time.
func NewAttrs(mode fs.FileMode, t time.Time) *Attrs {
	return &Attrs{uint32(mode.Perm()), t.Unix(), int32(t.Nanosecond())}
}

// Describe returns the File for a regular file or a directory.
func Describe(name string, info fs.FileInfo) File {
	f := File{Name: name, Folder: info.IsDir(), Attrs: NewAttrs(info.Mode(), info.ModTime())}
	if !f.Folder {
		f.Size = info.Size()
		f.Exec = info.Mode()&0o111 != 0
	}
	return f
}

// Mode returns the permission bits. It never includes setuid, setgid or sticky bits.
func (a *Attrs) Mode() fs.FileMode { return fs.FileMode(a.Perm).Perm() }

// ModTime returns the modification time.
func (a *Attrs) ModTime() time.Time { return time.Unix(a.Seconds, int64(a.Nanos)) }

// Apply sets the attributes of the file at path. It does nothing if a is nil.
func (a *Attrs) Apply(path string) error {
	if a == nil {
		return nil
	}
	return errors.Join(os.Chtimes(path, time.Time{}, a.ModTime()), os.Chmod(path, a.Mode()))
}
