package fileset

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// A file whose content is in the mesh has no content in the tar file, but these PAX records.
const (
	recordContent = "MESHNODE.cid"
	recordSize    = "MESHNODE.size"
)

// ErrMalformed is returned for a tar file that cannot be read or is not a file set.
var ErrMalformed = errors.New("malformed file set")

// TarWriter writes a set as a tar file.
type TarWriter struct{ archive *tar.Writer }

// NewTarWriter returns a TarWriter that writes to w. The caller must close it.
func NewTarWriter(w io.Writer) *TarWriter { return &TarWriter{tar.NewWriter(w)} }

// Create implements shellcmd.CreateFunc.
func (w *TarWriter) Create(f shellcmd.File) (io.WriteCloser, error) {
	return tarContent{w.archive}, w.archive.WriteHeader(header(f))
}

// Link adds a file whose content is in the mesh.
func (w *TarWriter) Link(f shellcmd.File, content protocol.CID) error {
	h := header(f)
	h.Size = 0
	h.PAXRecords = map[string]string{recordContent: content.String(), recordSize: strconv.FormatInt(f.Size, 10)}
	return w.archive.WriteHeader(h)
}

// Close ends the tar file.
func (w *TarWriter) Close() error { return w.archive.Close() }

type tarContent struct{ *tar.Writer }

func (c tarContent) Close() error { return c.Flush() }

// plainDir is the mode of a directory without attributes. With 0, tar(1) could not fill it.
const plainDir = 0o755

func header(f shellcmd.File) *tar.Header {
	h := &tar.Header{Typeflag: tar.TypeReg, Name: f.Name, Size: f.Size, Linkname: f.Link, Format: tar.FormatPAX}
	if f.Attrs != nil {
		h.Mode = int64(f.Attrs.Mode())
		h.ModTime = f.Attrs.ModTime()
	} else if f.Folder {
		h.Mode = plainDir
	}
	switch {
	case f.Folder:
		h.Typeflag = tar.TypeDir
	case f.Link != "":
		h.Typeflag = tar.TypeSymlink
	}
	return h
}

// ReadTar calls each for the entries of a tar file. The reader holds a file's content, unless the
// entry names it.
func ReadTar(r io.Reader, each func(Entry, io.Reader) error) error {
	archive := tar.NewReader(r)
	for count := 1; ; count++ {
		h, err := archive.Next()
		switch {
		case err == io.EOF: // Next does not wrap it
			return nil
		case err != nil:
			return fmt.Errorf("%w: %w", ErrMalformed, err)
		case count > MaxEntries:
			return ErrTooMany
		}
		e, err := entryOf(h)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrMalformed, err)
		}
		if err := each(e, archive); err != nil {
			return err
		}
	}
}

func entryOf(h *tar.Header) (e Entry, err error) {
	e.File = shellcmd.Describe(strings.TrimSuffix(h.Name, "/"), h.FileInfo())
	defaultMode := h.Mode == 0 || e.Folder && h.Mode == plainDir
	if defaultMode && h.ModTime.Unix() == 0 { // as header writes an entry without attributes
		e.Attrs = nil
	}
	switch stored, linked := h.PAXRecords[recordContent]; {
	case !shellcmd.Inside(e.Name):
		err = fmt.Errorf("invalid file name %q", h.Name)
	case h.Typeflag == tar.TypeSymlink && h.Linkname != "":
		e.File = shellcmd.File{Name: e.Name, Link: h.Linkname}
	case h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir:
		err = fmt.Errorf("%q is neither a file, a directory nor a symbolic link", h.Name)
	case linked && !e.Folder:
		if e.Content, err = protocol.ParseCID(stored); err == nil {
			e.Size, err = strconv.ParseInt(h.PAXRecords[recordSize], 10, 64)
		}
	}
	return e, err
}

// maxStoring is the number of files of one block that AddTar stores at once. Creating a block's file takes
// longer than receiving it.
const maxStoring = 4

// readBuffer spares AddTar several reads for each small file.
const readBuffer = 128 << 10

// chunks holds the buffers for those files.
var chunks = sync.Pool{New: func() any { return new([unixfs.ChunkSize]byte) }}

// AddTar adds the entries of a tar file. It calls fetch for those whose content is in the mesh. It uses
// b.Put concurrently, but not after it has returned. If it fails, b must not be finished.
func (b *Builder) AddTar(ctx context.Context, r io.Reader, fetch func(Entry) error) error {
	storing, storeCtx := errgroup.WithContext(ctx)
	storing.SetLimit(maxStoring)
	leaves := map[int]*protocol.CID{} // by the index of their entry; valid after storing.Wait
	err := ReadTar(bufio.NewReaderSize(r, readBuffer), func(e Entry, content io.Reader) error {
		switch {
		case storeCtx.Err() != nil:
			return context.Cause(storeCtx)
		case e.Content.Defined():
			if err := fetch(e); err != nil {
				return err
			}
			return b.Link(e.File, e.Content)
		case e.Size == 0 || e.Size > unixfs.ChunkSize:
			_, err := b.Add(ctx, e.File, content)
			return err
		}
		buffer := chunks.Get().(*[unixfs.ChunkSize]byte)
		data, leaf := buffer[:e.Size], new(protocol.CID)
		if _, err := io.ReadFull(content, data); err != nil {
			return fmt.Errorf("reading %q: %w", e.Name, err)
		}
		leaves[len(b.entries)] = leaf
		storing.Go(func() (err error) {
			defer chunks.Put(buffer)
			*leaf, err = dag.AdderFor(b.Put).Add(storeCtx, protocol.CodecRaw, data)
			return err
		})
		return b.Link(e.File, "")
	})
	if err := cmp.Or(storing.Wait(), err); err != nil {
		return err
	}
	for i, leaf := range leaves {
		b.entries[i].Content = *leaf
	}
	return nil
}
