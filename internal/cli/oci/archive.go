package oci

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
)

const (
	// maxMembers limits the entries of an archive of images. It has a few for each layer.
	maxMembers = 1 << 16
	// maxLinks limits the links that lead to one of them.
	maxLinks = 8
)

var (
	gzipMagic = []byte{0x1f, 0x8b}
	zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
)

// archive reads the members of a tar file in any order. Nothing is extracted, so a name or a link can only lead
// to another member. It is safe for concurrent use.
type archive struct {
	*os.File
	members map[string]member
}

type member struct {
	offset, size int64
	link         string // another member, if it is set
}

// openArchive opens a tar file, which may be a pipe or compressed with gzip.
func openArchive(ctx context.Context, name string) (*archive, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	switch {
	case err == nil && info.IsDir():
		err = fmt.Errorf("%s is a directory; name an OCI layout as oci:DIR", name)
	case err == nil && info.Mode().IsRegular() && !startsWith(f, gzipMagic):
		return indexArchive(f)
	}
	defer f.Close()
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { f.Close() })() // ends a read from a pipe
	return spoolArchive(f)
}

func startsWith(r io.ReaderAt, magic []byte) bool {
	head := make([]byte, len(magic))
	_, err := r.ReadAt(head, 0)
	return err == nil && bytes.Equal(head, magic)
}

// spoolArchive copies a tar stream to a temporary file without a name, which vanishes with this process.
func spoolArchive(r io.Reader) (_ *archive, err error) {
	buffered := bufio.NewReader(r)
	r = buffered
	if head, _ := buffered.Peek(len(gzipMagic)); bytes.Equal(head, gzipMagic) { // the copy repeats an error
		if r, err = gzip.NewReader(buffered); err != nil {
			return nil, err
		}
	}
	f, err := os.CreateTemp("", "meshnode-image-")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(f.Name()) // or else it stays among the temporary files
	spool := stream.MapError(f.Write, func(err error) error {
		return cause.WithHint(err, "set TMPDIR to a directory with room for the whole image")
	})
	if _, err = io.Copy(spool, r); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = f.Close() // it is discarded
		return nil, fmt.Errorf("copying the archive: %w", err)
	}
	return indexArchive(f)
}

// indexArchive takes over a tar file, and lists its members.
func indexArchive(f *os.File) (*archive, error) {
	a := &archive{File: f, members: map[string]member{}}
	if err := a.index(); err != nil {
		_ = f.Close() // it was only read
		return nil, fmt.Errorf("it is not a complete tar file: %w", err)
	}
	return a, nil
}

func (a *archive) index() error {
	r := tar.NewReader(a.File)
	for range maxMembers {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch name := path.Clean(header.Name); header.Typeflag {
		case tar.TypeReg:
			offset, err := a.Seek(0, io.SeekCurrent)
			if err != nil {
				return err
			}
			a.members[name] = member{offset: offset, size: header.Size}
		case tar.TypeSymlink:
			a.members[name] = member{link: path.Join(path.Dir(name), header.Linkname)}
		case tar.TypeLink:
			a.members[name] = member{link: path.Clean(header.Linkname)}
		}
	}
	return fmt.Errorf("it has more than %d entries", maxMembers-1)
}

// section returns the content of a member.
func (a *archive) section(name string) (*io.SectionReader, error) {
	m, exists := a.members[path.Clean(name)]
	for links := 0; m.link != "" && links < maxLinks; links++ {
		m, exists = a.members[m.link]
	}
	if !exists || m.link != "" {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return io.NewSectionReader(a.File, m.offset, m.size), nil
}

func (a *archive) open(name string) (io.ReadCloser, error) {
	content, err := a.section(name)
	return io.NopCloser(content), err
}
