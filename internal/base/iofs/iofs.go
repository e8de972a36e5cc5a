// Package iofs holds the parts that the project's read-only implementations of fs.FS share.
//
// An Info is immutable. A Dir is not safe for concurrent use.
package iofs

import (
	"io"
	"io/fs"
	"time"
)

// Info implements fs.FileInfo and fs.DirEntry.
type Info struct {
	Base     string
	Bytes    int64
	Bits     fs.FileMode
	Modified time.Time
	Source   any // the result of Sys
}

func (i Info) Name() string               { return i.Base }
func (i Info) Size() int64                { return i.Bytes }
func (i Info) Mode() fs.FileMode          { return i.Bits }
func (i Info) ModTime() time.Time         { return i.Modified }
func (i Info) IsDir() bool                { return i.Bits.IsDir() }
func (i Info) Sys() any                   { return i.Source }
func (i Info) Type() fs.FileMode          { return i.Bits.Type() }
func (i Info) Info() (fs.FileInfo, error) { return i, nil }
func (i Info) String() string             { return fs.FormatDirEntry(i) }

// Dir is an open directory whose entries have the type E. It implements fs.ReadDirFile.
type Dir[E any] struct {
	Self     Info
	ReadErr  error                 // the result of Read
	List     func() ([]E, error)   // called by ReadDir until it succeeds
	Describe func(E) (Info, error) // called only for the entries that ReadDir returns

	listed bool
	rest   []E // the entries that ReadDir has not returned yet
}

func (d *Dir[E]) Stat() (fs.FileInfo, error) { return d.Self, nil }
func (d *Dir[E]) Read([]byte) (int, error)   { return 0, d.ReadErr }
func (d *Dir[E]) Close() error               { return nil }

// ReadDir implements fs.ReadDirFile.
func (d *Dir[E]) ReadDir(count int) (_ []fs.DirEntry, err error) {
	if !d.listed {
		if d.rest, err = d.List(); err != nil {
			return nil, err
		}
		d.listed = true
	}
	if count <= 0 {
		count = len(d.rest)
	} else if len(d.rest) == 0 {
		return nil, io.EOF
	}
	out := make([]fs.DirEntry, 0, min(count, len(d.rest)))
	for ; len(out) < cap(out); d.rest = d.rest[1:] {
		info, err := d.Describe(d.rest[0])
		if err != nil {
			return out, err
		}
		out = append(out, info)
	}
	return out, nil
}
