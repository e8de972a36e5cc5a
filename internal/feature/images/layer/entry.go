package layer

import (
	"archive/tar"
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Names in a layer's directory.
const (
	ObjectsDir = "objects"
	indexName  = "index"
)

// Names with which a layer removes what the layers below it have.
const (
	whiteoutPrefix = ".wh."
	opaqueName     = ".wh..wh..opq"
)

// Kind is the type of an Entry.
type Kind uint8

// The kinds of entries. They are stored in indexes.
const (
	Dir      Kind = iota + 1
	File          // a regular file or a named pipe
	Symlink       // to Target
	HardLink      // another name of the path Target
	Whiteout      // removes Path from the lower layers
	Opaque        // removes the entries of the directory Path from the lower layers
)

// Entry is an entry of a layer's archive.
type Entry struct {
	Kind Kind
	// Path is clean, has no leading slash or "..", and is empty for the root. It may lead through symbolic
	// links. The Target of a HardLink has the same form.
	Path   string
	Target string
	Object int // of a File or a Symlink
	Size   int64
	Mode   uint32 // as for chmod(2)
	// Seconds and Nanos are the modification time.
	Seconds, Nanos int64
}

// ObjectName returns the name of an object in ObjectsDir.
func ObjectName(object int) string { return strconv.Itoa(object) }

// entryOf converts and checks a header. It does not set Object.
func entryOf(h *tar.Header) (e Entry, err error) {
	e = Entry{Mode: uint32(h.Mode & (0o777 | unix.S_ISVTX)), Seconds: h.ModTime.Unix(), Nanos: int64(h.ModTime.Nanosecond())}
	if e.Path, err = confine(h.Name); err != nil {
		return e, err
	}
	if dir, name := path.Split(e.Path); strings.HasPrefix(name, whiteoutPrefix) {
		return whiteoutOf(dir, name)
	}
	switch h.Typeflag {
	case tar.TypeDir:
		e.Kind = Dir
		e.Mode |= uint32(h.Mode & unix.S_ISGID) // on a directory, it grants nothing
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		e.Kind, e.Size = File, h.Size
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		e.Kind = File
	case tar.TypeSymlink:
		e.Kind, e.Target = Symlink, h.Linkname
		if e.Target == "" || len(e.Target) > MaxPath || strings.Contains(e.Target, "\x00") {
			return e, Invalid("the link %.200q has an invalid target", h.Name)
		}
	case tar.TypeLink:
		e.Kind = HardLink
		e.Target, err = confine(h.Linkname)
	default:
		return e, Invalid("%.200q has the unknown type %q", h.Name, h.Typeflag)
	}
	if e.Path == "" && e.Kind != Dir {
		return e, Invalid("its root is not a directory")
	}
	return e, err
}

func whiteoutOf(dir, name string) (Entry, error) {
	if name == opaqueName {
		return Entry{Kind: Opaque, Path: strings.TrimSuffix(dir, "/")}, nil
	}
	removed := strings.TrimPrefix(name, whiteoutPrefix)
	if removed == "" || removed == "." || removed == ".." {
		return Entry{}, Invalid("the whiteout %.200q names no file", dir+name)
	}
	return Entry{Kind: Whiteout, Path: dir + removed}, nil
}

// confine returns a name as a path below the root, which is its own parent.
func confine(name string) (string, error) {
	clean := path.Clean("/" + name)[1:]
	if len(clean) > MaxPath {
		return "", Invalid("the path %.200q exceeds the limit of %d bytes", name, MaxPath)
	}
	if strings.Contains(clean, "\x00") {
		return "", Invalid("the path %.200q contains a NUL byte", name)
	}
	return clean, nil
}

// Times returns the access and modification times of a file, for utimensat(2).
func Times(seconds, nanos int64) []unix.Timespec {
	const maxSeconds = 1<<63/1_000_000_000 - 1
	at := unix.NsecToTimespec(min(max(seconds, -maxSeconds), maxSeconds)*1e9 + nanos)
	return []unix.Timespec{at, at}
}

// EachEntry calls visit for the entries of an unpacked layer, in order, until it fails.
func EachEntry(dir string, visit func(*Entry) error) error {
	f, err := os.Open(filepath.Join(dir, indexName))
	if err != nil {
		return err
	}
	defer f.Close()
	index := gob.NewDecoder(bufio.NewReader(f))
	for {
		var e Entry
		err := index.Decode(&e)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading %s: %w", f.Name(), err)
		}
		if err := visit(&e); err != nil {
			return err
		}
	}
}
