package localset

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
)

const (
	// maxReads bounds the attempts to get one version of a file.
	maxReads = 4
	// maxBuffered is the size up to which a file is checked before any of it is passed on.
	maxBuffered = unixfs.ChunkSize
	// quietTime is how long a writer must have rested before its file counts as whole.
	quietTime = 100 * time.Millisecond
	// maxWait bounds all waits of one Reader for writers.
	maxWait = 3 * time.Second
)

// changedError reports a file that changed while it was read.
type changedError struct{ path string }

func (e *changedError) Error() string {
	return fmt.Sprintf("%q keeps changing while it is read", e.path)
}

// Retry calls send again while it fails because a file has changed under a [Reader], up to a limit.
func Retry(send func() error) error {
	for attempt := 1; ; attempt++ {
		err := send()
		if _, changed := errors.AsType[*changedError](err); !changed {
			return err
		}
		if attempt == maxReads {
			return refuse(err)
		}
	}
}

// refuse ends the retries.
func refuse(err error) error {
	return cause.WithHint(errors.New(err.Error()), "wait for the program that writes it, send a copy, or leave it out")
}

// Reader reads files that other programs may be writing. The zero value is ready for use.
//
// A read counts if the file's stamp proves that nothing has changed, or else if a second read finds the same
// bytes. A file that has only grown is watched for a moment and read again too, because it may have been about to
// be complete. If it still does nothing but grow, it is a log, and counts up to the size that it had when it was
// opened.
type Reader struct {
	Index *filetree.Index // may be nil
	// NoLogs treats growth like any other change.
	NoLogs bool

	expectsLogs bool // a large file has grown; further ones must not each start the caller over
	changing    map[string]*history
	waited      time.Duration
	buffer      bytes.Buffer
}

// Version is an open file. Its content is valid only if it was read to the end without an error.
type Version struct {
	io.Reader
	Info fs.FileInfo
	// Generated means that the kernel makes up the content, which is unrelated to the size and is not checked.
	Generated bool

	file      *os.File
	indexable bool // see filetree.Index.Admits; a change during the read clears it
}

// Close closes the file.
func (v *Version) Close() error { return v.file.Close() }

// Open opens a regular file. The caller must close it before it opens the next, and must run under [Retry].
func (r *Reader) Open(path string) (*Version, error) {
	for attempt := 1; ; attempt++ {
		v, err := r.open(path)
		if err != nil || v.Generated || v.Info.Size() > maxBuffered {
			return v, err
		}

		r.buffer.Reset()
		if _, err = r.buffer.ReadFrom(v.Reader); err == nil {
			v.Reader = &r.buffer
			return v, nil
		}
		v.Close()
		if _, changed := errors.AsType[*changedError](err); !changed {
			return nil, err
		}
		if attempt == maxReads {
			return nil, refuse(err)
		}
	}
}

func (r *Reader) open(path string) (*Version, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a named pipe
	if err != nil {
		return nil, err
	}
	began := time.Now()
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%q is no longer a regular file", path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}

	v := &Version{Info: info, file: f}
	if !disk.HasTrueSize(path, info) && hasStamp(f, filetree.StampOf(info)) { // otherwise it is being rewritten
		v.Reader = f
		v.Generated = true
		return v, nil
	}
	c := &checked{reader: r, version: v, stamp: filetree.StampOf(info), rest: io.NewSectionReader(f, 0, info.Size())}
	c.writing, _ = filetree.OpenForWriting(f)
	c.racy = !c.stamp.SettledAt(began)
	v.indexable = r.Index.Admits(f, c.stamp, began)
	v.Reader = c
	return v, nil
}

// checked reads a file up to the size in its stamp. It returns a *changedError in place of io.EOF if those bytes
// may not be one version.
type checked struct {
	reader  *Reader
	version *Version
	stamp   filetree.Stamp
	rest    io.Reader
	seen    maphash.Hash
	size    int64 // of what it has seen
	end     error // the result of verify

	writing, racy bool
}

func (c *checked) Read(p []byte) (int, error) {
	if c.end != nil {
		return 0, c.end
	}
	n, err := c.rest.Read(p)
	_, _ = c.seen.Write(p[:n]) // it never fails
	c.size += int64(n)
	if err == io.EOF { // readers do not wrap it
		c.end = c.verify()
		return n, c.end
	}
	return n, err
}

// verify returns io.EOF if the bytes that were read count.
func (c *checked) verify() error {
	r, f := c.reader, c.version.file
	if c.writing {
		r.awaitQuiet(f, c.stamp)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	unchanged := filetree.StampOf(info) == c.stamp && c.size == c.stamp.Size
	if unchanged && !c.racy && !c.writing {
		return io.EOF
	}
	if !unchanged {
		c.version.indexable = false
	}

	var again maphash.Hash
	again.SetSeed(c.seen.Seed())
	size, err := io.Copy(&again, io.NewSectionReader(f, 0, c.stamp.Size))
	if err == nil {
		info, err = f.Stat()
	}
	if err != nil {
		return err
	}

	sameBytes := size == c.stamp.Size && again.Sum64() == c.seen.Sum64()
	grew := info.Size() > c.stamp.Size
	// Two reads also agree if a writer is halfway through the file, and has not got any further.
	written := info.ModTime().UnixNano() != c.stamp.Modified
	if sameBytes && !grew && !written {
		return io.EOF
	}

	h := r.historyOf(f.Name())
	isLarge := c.stamp.Size > maxBuffered
	hadGrown := h.hasGrown || isLarge && r.expectsLogs
	h.note(c.stamp.Size)
	if !sameBytes {
		h.rewritten = true
	}
	if grew && !h.rewritten {
		r.watch(f, h)
		h.hasGrown = true
		r.expectsLogs = r.expectsLogs || isLarge
	}
	isLog := grew && hadGrown && !h.rewritten
	if isLog && !r.NoLogs {
		return io.EOF
	}
	return &changedError{f.Name()}
}
