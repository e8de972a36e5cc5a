// Package localset sends local files to a node as a file set.
//
// A [Sender] reads each file once, and not at all if a [filetree.Index] knows its content and the node still has
// that. A [Reader] makes sure that what is read is one version of the file.
//
// The types of this package are not safe for concurrent use.
package localset

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// maxGenerated bounds a file such as /proc/cpuinfo, which is read into memory to learn its size.
const maxGenerated = 64 << 20

// Node receives file sets.
type Node interface {
	// Share stores the file set that fill writes.
	Share(fill func(*fileset.TarWriter) error) (protocol.CID, error)
	// Hold returns the part of some content that the node itself has in full, and keeps that until release is
	// called. After a failure, that part is empty.
	Hold(content []protocol.CID) (held map[protocol.CID]bool, release func())
	// Report is told how many of the bytes that must be read have been sent.
	Report(done, total int64)
}

// File is an entry of a set.
type File struct {
	// Describe returns the entry for a value of Info.
	Describe func(fs.FileInfo) shellcmd.File
	// Path names the regular file that has the content, if there is one. Info must then describe it. Send
	// replaces Info with the version that it has sent.
	Path string
	Info fs.FileInfo
	Edit *Edit // may be nil
	// Without a Path, the content is Stored in the mesh, or else is Text.
	Stored protocol.CID
	Text   string

	// Sum is the SHA-256 of the bytes sent from Path, if Sender.Sums is set.
	Sum [sha256.Size]byte
}

// Sender sends sets. The caller saves its Index.
type Sender struct {
	Reader
	Node Node
	Sums bool // see File.Sum
	// Reading, if set, is called with the number of bytes that an upload is about to read.
	Reading func(size int64)

	chunk []byte
}

// Send stores files as a set.
func (s *Sender) Send(files []File) (root protocol.CID, err error) {
	err = Retry(func() error {
		links, release := s.hold(files)
		defer release()
		root, err = s.upload(files, links)
		if errors.Is(err, api.ErrNotFound) && len(links) > 0 { // the node has found a block damaged
			root, err = s.upload(files, nil)
		}
		return err
	})
	return root, err
}

// Predict returns the root of the set that files would form, if the index knows all of them. It reads no file,
// and the mesh may lack the set.
func (s *Sender) Predict(ctx context.Context, files []File) (root protocol.CID, known bool) {
	set := fileset.Builder{Put: dag.Discard}
	for _, f := range files {
		var err error
		switch entry := f.Describe(f.Info); {
		case f.Path != "":
			content, known := s.lookup(f)
			if !known {
				return "", false
			}
			err = set.Link(entry, content.CID)
		case f.Stored.Defined():
			err = set.Link(entry, f.Stored)
		default:
			_, err = set.Add(ctx, entry, strings.NewReader(f.Text))
		}
		if err != nil {
			return "", false
		}
	}
	root, err := set.Finish(ctx)
	return root, err == nil
}

func (s *Sender) lookup(f File) (content filetree.Identity, known bool) {
	content, known = s.Index.Lookup(f.Path, f.Edit.key(), filetree.StampOf(f.Info))
	lacksSum := s.Sums && content.Sum == [sha256.Size]byte{}
	return content, known && !lacksSum
}

// hold returns the content of the files that need not be read, by their indexes.
func (s *Sender) hold(files []File) (links map[int]filetree.Identity, release func()) {
	links = map[int]filetree.Identity{}
	var wanted []protocol.CID
	for i, f := range files {
		if f.Path == "" {
			continue
		}
		if content, known := s.lookup(f); known {
			links[i] = content
			wanted = append(wanted, content.CID)
		}
	}
	if len(wanted) == 0 {
		return nil, func() {}
	}

	held, release := s.Node.Hold(wanted)
	for i, content := range links {
		if !held[content.CID] && files[i].Info.Size() > 0 {
			delete(links, i)
		}
	}
	return links, release
}

func (s *Sender) upload(files []File, links map[int]filetree.Identity) (protocol.CID, error) {
	var done, total int64
	for i, f := range files {
		if _, linked := links[i]; f.Path != "" && !linked {
			total += f.Info.Size()
		}
	}
	if s.Reading != nil {
		s.Reading(total)
	}
	count := func(n int) {
		done += int64(n)
		if done < total { // a file may have grown
			s.Node.Report(done, total)
		}
	}
	defer func() {
		if done > 0 {
			s.Node.Report(total, total)
		}
	}()

	return s.Node.Share(func(w *fileset.TarWriter) (err error) {
		for i := 0; err == nil && i < len(files); i++ {
			f := &files[i]
			switch content, linked := links[i]; {
			case linked:
				f.Sum = content.Sum
				err = link(w, f.Describe(f.Info), content.CID)
			case f.Path != "":
				err = s.read(w, f, count)
			case f.Stored.Defined():
				err = link(w, f.Describe(f.Info), f.Stored)
			default:
				err = shellcmd.CreateFunc(w.Create).Copy(f.Describe(f.Info), strings.NewReader(f.Text))
			}
		}
		return err
	})
}

func link(w *fileset.TarWriter, f shellcmd.File, content protocol.CID) error {
	if f.Size == 0 {
		return shellcmd.CreateFunc(w.Create).Copy(f, nil)
	}
	return w.Link(f, content)
}

// read adds a local file to a set, and to the index if that admits it.
func (s *Sender) read(w *fileset.TarWriter, f *File, count func(int)) error {
	v, err := s.Open(f.Path)
	if err != nil {
		return err
	}
	defer v.Close()
	entry := f.Describe(v.Info)
	if v.Generated {
		generated, err := io.ReadAll(io.LimitReader(v, maxGenerated+1))
		if err != nil {
			return err
		}
		if len(generated) > maxGenerated {
			return fmt.Errorf("%q has no size, and is too long to be measured; copy it to an ordinary file", f.Path)
		}
		entry.Size = int64(len(generated))
		v.Reader = bytes.NewReader(generated)
	}
	if v.Reader, err = f.Edit.reader(v.Reader); err != nil {
		return err
	}

	out, err := w.Create(entry)
	if err != nil {
		return err
	}
	content, err := s.copy(stream.Func(func(p []byte) (int, error) {
		count(len(p))
		return out.Write(p)
	}), v)
	if err != nil {
		return err
	}

	f.Info, f.Sum = v.Info, content.Sum
	if v.indexable {
		s.Index.Remember(f.Path, f.Edit.key(), filetree.StampOf(v.Info), content)
	}
	return out.Close()
}

// copy copies a file, and computes as much of its identity as is needed. The CID is that of unixfs.Write.
func (s *Sender) copy(w io.Writer, v *Version) (content filetree.Identity, err error) {
	if s.chunk == nil {
		s.chunk = make([]byte, unixfs.ChunkSize)
	}
	ctx, hasher, sum := context.Background(), dag.AdderFor(dag.Discard), sha256.New()
	var leaves []unixfs.Subtree
	for ended := false; !ended; {
		chunk, err := fill(s.chunk, v)
		ended = err == io.EOF // readers do not wrap it
		if err != nil && !ended {
			return content, err
		}
		if _, err := w.Write(chunk); err != nil {
			return content, err
		}
		if s.Sums {
			sum.Write(chunk)
		}
		if v.indexable && len(chunk) > 0 {
			leaf, _ := unixfs.PutLeaf(ctx, hasher, chunk) // hashing cannot fail
			leaves = append(leaves, leaf)
		}
	}

	if s.Sums {
		content.Sum = [sha256.Size]byte(sum.Sum(nil))
	}
	if v.indexable {
		file, _ := unixfs.Balance(ctx, hasher, leaves)
		content.CID = file.Link.CID
	}
	return content, nil
}

// fill reads until the buffer is full or r fails. Unlike io.ReadFull, it returns every error as it is.
func fill(buffer []byte, r io.Reader) (filled []byte, err error) {
	size := 0
	for size < len(buffer) && err == nil {
		var n int
		n, err = r.Read(buffer[size:])
		size += n
	}
	return buffer[:size], err
}
