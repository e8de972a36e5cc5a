package storage

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// linking is a store that links the files of another node.
type linking struct {
	t      *testing.T
	home   string
	store  *Store
	remote *memory
	links  map[string][]byte // the content that each must keep
}

func newLinking(t *testing.T) *linking {
	l := &linking{t: t, home: t.TempDir(), remote: newMemory(), links: map[string][]byte{}}
	l.store = open(t, filepath.Join(l.home, "store"))
	return l
}

func (l *linking) put(c protocol.CID) {
	data, err := l.remote.Get(l.t.Context(), c)
	ok(l.t, err)
	ok(l.t, l.store.Put(l.t.Context(), c, data))
}

// link links a file, of which at most limit leaves arrive.
func (l *linking) link(data []byte, executable bool, limit int) (root protocol.CID, path string, err error) {
	root, path = l.remote.add(l.t, data), filepath.Join(l.home, strconv.Itoa(len(l.links)))
	l.put(root)
	err = Link(l.t.Context(), l.store, HardLink{Root: root, Size: int64(len(data)), Executable: executable, Path: path,
		Fetch: func(leaves []protocol.CID) error {
			for _, c := range leaves[:min(limit, len(leaves))] {
				l.put(c)
			}
			return nil
		}})
	if err == nil {
		l.links[path] = data
	}
	return root, path, err
}

func (l *linking) reopen(between func()) {
	ok(l.t, l.store.Close())
	between()
	l.store = open(l.t, l.store.dir)
}

func (l *linking) collect(keep ...protocol.CID) {
	_, err := l.store.Collect(l.t.Context(), Kept{Roots: keep}, CollectOptions{All: true})
	ok(l.t, err)
}

// dataFiles returns the files that hold blocks.
func (l *linking) dataFiles() (files []fs.FileInfo) {
	for _, pattern := range []string{"blocks/*/*.data", "joined/*.data"} {
		paths, _ := filepath.Glob(filepath.Join(l.store.dir, pattern))
		for _, path := range paths {
			info, err := os.Stat(path)
			ok(l.t, err)
			files = append(files, info)
		}
	}
	return files
}

// check fails unless the links and some stored files are right.
func (l *linking) check(stored map[protocol.CID][]byte) {
	l.t.Helper()
	checkStore(l.t, l.store)
	for path, want := range l.links {
		got, err := os.ReadFile(path)
		equal(l.t, "the link "+path+" is intact", err == nil && bytes.Equal(got, want), true)
	}
	for root, want := range stored {
		f, err := NewFile(l.t.Context(), l.store, root)
		ok(l.t, err)
		got, err := io.ReadAll(f)
		ok(l.t, err)
		equal(l.t, "the stored file is intact", bytes.Equal(got, want), true)
	}
}

func TestLinkedFileIsOnTheDiskOnce(t *testing.T) {
	t.Parallel()
	for _, size := range []int{smallBlock + 1, ChunkSize + 1, 2*ChunkSize + 5000} {
		for _, storedFirst := range []bool{false, true} {
			l, data := newLinking(t), dagtest.Noise(1, size)
			if storedFirst {
				_, _, err := Write(t.Context(), l.store, bytes.NewReader(data))
				ok(t, err)
			}
			root, path, err := l.link(data, true, size)
			ok(t, err)
			info, err := os.Stat(path)
			ok(t, err)
			if files := l.dataFiles(); len(files) != 1 || !os.SameFile(files[0], info) || info.Mode() != 0o755 {
				t.Fatalf("%d bytes, stored first: %t: the store has %d files, and the link the mode %v", size, storedFirst, len(files), info.Mode())
			}
			if _, _, err := l.link(data, false, size); err == nil {
				t.Error("one file got two modes")
			}

			l.reopen(func() {})
			equal(t, "doubted", l.store.Doubted(), false)
			l.check(map[protocol.CID][]byte{root: data})
			l.collect()
			equal(t, "files after a collection", len(l.dataFiles()), 0)
			l.check(nil)
		}
	}
}

func TestDamagedLinkIsNoCopy(t *testing.T) {
	t.Parallel()
	harms := map[string]func(path string) error{
		"shortened": func(path string) error { return os.Truncate(path, 5000) },
		"zeroed": func(path string) error {
			info, _ := os.Stat(path)
			return errors.Join(os.Truncate(path, 5000), os.Truncate(path, info.Size()), os.Chtimes(path, info.ModTime(), info.ModTime()))
		},
	}
	for name, harm := range harms {
		for _, size := range []int{9000, ChunkSize + 9000} {
			for _, byPowerCut := range []bool{false, true} {
				l, data := newLinking(t), dagtest.Noise(2, size)
				root, path, err := l.link(data, false, size)
				ok(t, err)
				clear(l.links)
				if damage := func() { ok(t, errors.Join(harm(path), os.Remove(path))) }; byPowerCut {
					l.store.Doubt()
					l.reopen(damage)
				} else {
					damage()
					ok(t, l.store.Integrity().VerifyDAG(t.Context(), root))
				}

				if whole, _ := l.store.Complete(t.Context(), root); whole {
					t.Fatalf("a %s file of %d bytes counts as a copy; by a power cut: %t", name, size, byPowerCut)
				}
				_, _, err = l.link(data, false, size)
				ok(t, err)
				l.reopen(func() {})
				l.check(map[protocol.CID][]byte{root: data})
			}
		}
	}
}
