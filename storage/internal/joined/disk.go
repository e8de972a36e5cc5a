package joined

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Open loads the files in a directory, which need not exist. It verifies those that are not sealed, or that have
// changed after doubtful, and serves only their intact leaves.
func Open(dir string, unsynced *disk.Unsynced, doubtful time.Time) (*Set, error) {
	s := &Set{
		dir: dir, unsynced: unsynced,
		files: map[*File]bool{}, current: map[protocol.CID]*File{}, places: map[protocol.CID][]*extent{},
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	bases := map[string]bool{}
	for _, e := range entries {
		bases[filepath.Join(dir, strings.TrimSuffix(e.Name(), filepath.Ext(e.Name())))] = true
	}
	for base := range bases {
		if err := s.load(base, doubtful); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Set) load(base string, doubtful time.Time) error {
	list, found := base+sealedSuffix, sealed
	if _, err := os.Stat(list); errors.Is(err, fs.ErrNotExist) {
		list, found = base+partialSuffix, retired // it may have links from when it was sealed
	}
	text, err := os.ReadFile(list)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	root, leaves := decodeList(text)
	if len(leaves) == 0 { // a crash has interrupted its creation or its removal
		return s.unlink(base)
	}

	f := newFile(base, root, leaves)
	f.state = found
	s.add(f)
	isComplete := found == sealed && f.hasFullSize()
	trusted := isComplete && changedBefore(list, doubtful) && changedBefore(f.Path(), doubtful)
	if !trusted { // after a crash of the process, both may still be only in the page cache
		s.unsynced.Add(list)
		s.unsynced.Add(f.Path())
	}
	for _, e := range f.extents {
		e.written = trusted || e.passes(protocol.CID.Verify)
		if !e.written {
			s.retire(f)
		}
	}
	return nil
}

func changedBefore(path string, t time.Time) bool {
	info, err := os.Stat(path)
	return err == nil && disk.ChangeTime(info).Before(t)
}

// encodeList returns the root, a line with the CID and the size of each leaf, and the SHA-256 of all that.
func encodeList(f *File) []byte {
	text := fmt.Appendln(nil, f.root)
	for _, e := range f.extents {
		text = fmt.Appendln(text, e.CID, e.Size)
	}
	return fmt.Appendf(text, "%x", sha256.Sum256(text))
}

// decodeList returns no leaves if the list is damaged.
func decodeList(text []byte) (root protocol.CID, leaves []Leaf) {
	end := bytes.LastIndexByte(text, '\n') + 1
	words := strings.Fields(string(text[:end]))
	if len(words)%2 != 1 || string(text[end:]) != fmt.Sprintf("%x", sha256.Sum256(text[:end])) {
		return "", nil
	}
	root, err := protocol.ParseCID(words[0])
	if err != nil {
		return "", nil
	}
	for rest := words[1:]; len(rest) > 0; rest = rest[2:] {
		c, err := protocol.ParseCID(rest[0])
		size, _ := strconv.Atoi(rest[1])
		if err != nil || size <= 0 || size > protocol.MaxBlock {
			return "", nil
		}
		leaves = append(leaves, Leaf{c, size})
	}
	return root, leaves
}

func (s *Set) create(f *File) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	for path, content := range map[string][]byte{f.base + partialSuffix: encodeList(f), f.Path(): nil} {
		if err := s.unsynced.Change(path, func() error { return os.WriteFile(path, content, 0o600) }); err != nil {
			return err
		}
	}
	return nil
}

// rename changes the suffix of a file's list.
func (s *Set) rename(f *File, from, to string) error {
	return s.unsynced.Change(f.base+to, func() error { return os.Rename(f.base+from, f.base+to) })
}

func (s *Set) unlink(base string) error {
	for _, path := range []string{base + sealedSuffix, base + partialSuffix, base + dataSuffix} {
		err := s.unsynced.Change(path, func() error { return os.Remove(path) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
