package fileset

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

type blocks struct{ sync.Map }

func (b *blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	b.Store(c, bytes.Clone(data))
	return nil
}

func (b *blocks) Get(_ context.Context, c protocol.CID) ([]byte, error) {
	if data, ok := b.Load(c); ok {
		return data.([]byte), nil
	}
	return nil, fs.ErrNotExist
}

// TestRoundTrip passes a set through a tar file and the store. One directory is large enough to be sharded.
func TestRoundTrip(t *testing.T) {
	attrs := func(mode fs.FileMode) *shellcmd.Attrs { return shellcmd.NewAttrs(mode, time.Unix(1e9, 5)) }
	want := []shellcmd.File{
		{Name: "a", Folder: true, Attrs: attrs(0o555)},
		{Name: "a/empty", Attrs: attrs(0o600)},
		{Name: "a/large\xff", Size: 2<<20 + 1, Exec: true, Attrs: attrs(0o750)},
		{Name: "a/link", Link: "empty"},
		{Name: "b", Folder: true},
		{Name: "many", Folder: true, Attrs: attrs(0o700)},
	}
	for i := range 1500 {
		want = append(want, shellcmd.File{Name: fmt.Sprintf("many/%0200d", i), Size: 1, Attrs: attrs(0o644)})
	}
	content := strings.Repeat("x", 3<<20)
	var archive bytes.Buffer
	w := NewTarWriter(&archive)
	for _, f := range want {
		if err := shellcmd.CreateFunc(w.Create).Copy(f, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	store, ctx := &blocks{}, t.Context()
	set := Builder{Put: store}
	err := errors.Join(w.Close(), set.AddTar(ctx, &archive, nil))
	root, failed := set.Finish(ctx)
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	entries, err := List(ctx, store, root)
	if err != nil || len(entries) != len(want) {
		t.Fatalf("%d entries, %v; want %d", len(entries), err, len(want))
	}
	for i, e := range entries {
		if !reflect.DeepEqual(e.File, want[i]) {
			t.Errorf("got %+v, want %+v", e.File, want[i])
		}
	}
	if alone, _, _ := unixfs.Write(ctx, dag.AdderFor(store), strings.NewReader(content[:want[2].Size])); entries[2].Content != alone {
		t.Errorf("a file has the CID %s in the set, and %s alone", entries[2].Content, alone)
	}
	if info, err := unixfs.Stat(ctx, store, root); err != nil || info.Size != want[2].Size+1500 {
		t.Errorf("as a plain directory, the set is %+v, %v", info, err)
	}
}

// fullDisk is a Putter that always fails.
type fullDisk struct{}

func (fullDisk) Put(context.Context, protocol.CID, []byte) error { return disk.ErrFull }

// TestAddTarAgreesWithAdd stores files of sizes around that of a block in both ways.
func TestAddTarAgreesWithAdd(t *testing.T) {
	sizes, ctx := []int{0, 1, 5000, unixfs.ChunkSize - 1, unixfs.ChunkSize, unixfs.ChunkSize + 1}, t.Context()
	for seed := range byte(4) {
		source := rand.NewChaCha8([32]byte{seed})
		plain, fast := Builder{Put: &blocks{}}, Builder{Put: &blocks{}}
		var archive bytes.Buffer
		w := NewTarWriter(&archive)
		for i := range 12 {
			data := make([]byte, sizes[rand.New(source).IntN(len(sizes))])
			_, _ = source.Read(data)
			f := shellcmd.File{Name: fmt.Sprintf("%d/%d", i%3, i), Size: int64(len(data))}
			_, err := plain.Add(ctx, f, bytes.NewReader(data))
			if err := errors.Join(err, shellcmd.CreateFunc(w.Create).Copy(f, bytes.NewReader(data))); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(w.Close(), fast.AddTar(ctx, bytes.NewReader(archive.Bytes()), nil)); err != nil {
			t.Fatal(err)
		}
		want, _ := plain.Finish(ctx)
		if got, err := fast.Finish(ctx); err != nil || got != want {
			t.Errorf("seed %d: the root is %s, %v; want %s", seed, got, err, want)
		}
	}
}

func TestAddTarReportsFailures(t *testing.T) {
	var archive bytes.Buffer
	w := NewTarWriter(&archive)
	err := shellcmd.CreateFunc(w.Create).Copy(shellcmd.File{Name: "a", Size: 4}, strings.NewReader("text"))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	cut, _, _ := bytes.Cut(archive.Bytes(), []byte("text"))
	if err := (&Builder{Put: &blocks{}}).AddTar(t.Context(), bytes.NewReader(cut), nil); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("without the content: %v", err)
	}
	if err := (&Builder{Put: fullDisk{}}).AddTar(t.Context(), &archive, nil); !errors.Is(err, disk.ErrFull) {
		t.Errorf("on a full disk: %v", err)
	}
}

// TestFetchTakesFewRoundTrips reads a set from a store that has only what was prefetched.
func TestFetchTakesFewRoundTrips(t *testing.T) {
	const dirs, files = 50, 3000
	remote, local, ctx := &blocks{}, &blocks{}, t.Context()
	set := Builder{Put: remote}
	for i := range files {
		name := fmt.Sprintf("%d/%d", i%dirs, i)
		if _, err := set.Add(ctx, shellcmd.File{Name: name, Size: int64(len(name))}, strings.NewReader(name)); err != nil {
			t.Fatal(err)
		}
	}
	root, err := set.Finish(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var trips atomic.Int32
	var archive bytes.Buffer
	w := NewTarWriter(&archive)
	err = Fetch(ctx, local, func(wanted []protocol.CID) {
		trips.Add(1)
		for _, c := range wanted {
			data, _ := remote.Load(c)
			local.Store(c, data)
		}
	}, root, w.Create)
	if err := errors.Join(err, w.Close()); err != nil || trips.Load() > 6 {
		t.Fatalf("%d round trips, %v; want three for the levels and three for the files", trips.Load(), err)
	}
	found := 0
	err = ReadTar(&archive, func(e Entry, content io.Reader) error {
		data, err := io.ReadAll(content)
		if string(data) == e.Name {
			found++
		}
		return err
	})
	if err != nil || found != files {
		t.Errorf("%d intact files, %v; want %d", found, err, files)
	}
}

func FuzzReadTar(f *testing.F) {
	for _, name := range []string{"a", "../escape"} {
		var archive bytes.Buffer
		if err := NewTarWriter(&archive).Link(shellcmd.File{Name: name, Size: 1}, protocol.NewCID(protocol.CodecRaw, nil)); err != nil {
			f.Fatal(err)
		}
		f.Add(archive.Bytes())
	}
	f.Fuzz(func(t *testing.T, archive []byte) {
		_ = ReadTar(bytes.NewReader(archive), func(e Entry, _ io.Reader) error {
			if !shellcmd.Inside(e.Name) {
				t.Errorf("accepted the name %q", e.Name)
			}
			return nil
		})
	})
}
