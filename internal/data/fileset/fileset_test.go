package fileset

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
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
	if alone, _, _ := storage.Write(ctx, store, strings.NewReader(content[:want[2].Size])); entries[2].Content != alone {
		t.Errorf("a file has the CID %s in the set, and %s alone", entries[2].Content, alone)
	}
	if info, err := storage.Stat(ctx, store, root); err != nil || info.Size != want[2].Size+1500 {
		t.Errorf("as a plain directory, the set is %+v, %v", info, err)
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
	trips := 0
	var archive bytes.Buffer
	w := NewTarWriter(&archive)
	err = Fetch(ctx, local, func(wanted []protocol.CID) {
		trips++
		for _, c := range wanted {
			data, _ := remote.Load(c)
			local.Store(c, data)
		}
	}, root, w.Create)
	if err := errors.Join(err, w.Close()); err != nil || trips > 6 {
		t.Fatalf("%d round trips, %v; want three for the levels and three for the files", trips, err)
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
