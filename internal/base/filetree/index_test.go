package filetree

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

var indexed = Identity{CID: protocol.NewCID(protocol.CodecRaw, []byte("text")), Sum: [32]byte{1}}

// newIndexedFile gives the test its own cache directory, and returns a file that an index can remember.
func newIndexedFile(t *testing.T) (*os.File, Stamp) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if classify(name) != native {
		needs.NotRun(t, "the times of the temporary directory do not show every write")
	}
	return openStamped(t, name)
}

func openStamped(t *testing.T, name string) (*os.File, Stamp) {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return f, StampOf(info)
}

func TestIndexKnowsOneVersion(t *testing.T) {
	f, stamp := newIndexedFile(t)
	var commands sync.WaitGroup
	for range 4 {
		commands.Go(func() {
			x := OpenIndex("scope")
			x.Remember(f.Name(), "", stamp, indexed)
			x.Save()
		})
	}
	commands.Wait()

	x := OpenIndex("scope")
	if got, known := x.Lookup(f.Name(), "", stamp); !known || got != indexed || x.dirty {
		t.Errorf("got %v, %t; dirty: %t", got, known, x.dirty)
	}
	stamp.Changed++
	if _, known := x.Lookup(f.Name(), "", stamp); known {
		t.Error("it knows a later version")
	}
}

func TestDamagedIndexIsEmpty(t *testing.T) {
	f, stamp := newIndexedFile(t)
	x := OpenIndex("scope")
	x.Remember(f.Name(), "", stamp, indexed)
	data := x.encode(maxIndexed)
	for i := range data {
		flipped := slices.Clone(data)
		flipped[i] ^= 1
		if len(decodeRecords(flipped))+len(decodeRecords(data[:i])) > 0 {
			t.Errorf("damage at byte %d goes unnoticed", i)
		}
	}

	t.Setenv("HOME", f.Name()) // which cannot hold a cache
	x = OpenIndex("scope")
	x.Remember(f.Name(), "", stamp, indexed)
	x.Save()
}

func TestIndexAdmitsOnlyFilesWhoseWritesShow(t *testing.T) {
	f, stamp := newIndexedFile(t)
	x, later := OpenIndex("scope"), time.Now().Add(time.Minute)
	if !x.Admits(f, stamp, later) || x.Admits(f, stamp, time.Unix(0, stamp.Changed)) {
		t.Error("a file must be admitted once it is settled, and no sooner")
	}
	if runtime.GOOS != "linux" {
		return
	}

	if generated, stamp := openStamped(t, "/proc/version"); x.Admits(generated, stamp, later) {
		t.Error("a generated file is admitted")
	}
	if _, known := OpenForWriting(f); !known {
		return
	}
	w, err := os.OpenFile(f.Name(), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	mapped, err := syscall.Mmap(int(w.Fd()), 0, 4, syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(mapped) }()
	if x.Admits(f, stamp, later) {
		t.Error("a mapped file is admitted")
	}
}

func TestIndexesAreBounded(t *testing.T) {
	x := &Index{today: 100, records: map[pathKey]record{}}
	for _, day := range []uint32{50, 98, 99, 100} {
		x.records[keyOf(fmt.Sprint(day))] = record{content: indexed, used: day}
	}
	if all, two := decodeRecords(x.encode(10)), decodeRecords(x.encode(2)); len(all) != 3 || len(two) != 2 || two[keyOf("98")].used != 0 {
		t.Errorf("it keeps %v, and with a limit %v", all, two)
	}

	dir := t.TempDir()
	for i := range int64(5) {
		name := filepath.Join(dir, fmt.Sprint(i))
		if err := errors.Join(os.WriteFile(name, []byte("12"), 0o600), os.Chtimes(name, time.Time{}, time.Unix(i+1, 0))); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		size   int64
		oldest string
	}{{100, "1"}, {5, "3"}} {
		TrimDir(dir, 4, c.size)
		if left, _ := os.ReadDir(dir); left[0].Name() != c.oldest {
			t.Errorf("%d bytes leave %v", c.size, left)
		}
	}
}
