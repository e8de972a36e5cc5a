package treefs_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

const newFile = os.O_RDWR | os.O_CREATE | os.O_TRUNC

func newFS(t *testing.T, tree treefs.Tree, o treefs.Options) *treefs.FS {
	t.Helper()
	f, err := treefs.New(tree, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func open(t *testing.T, f *treefs.FS, name string, flags int) *treefs.Handle {
	t.Helper()
	h, err := f.Open(t.Context(), name, flags, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func write(t *testing.T, h *treefs.Handle, text string, off int64) {
	t.Helper()
	if n, err := h.WriteAt(t.Context(), []byte(text), off); err != nil || n != len(text) {
		t.Fatalf("writing %q: %d, %v", text, n, err)
	}
}

func closeHandle(t *testing.T, h *treefs.Handle) {
	t.Helper()
	if err := h.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, f *treefs.FS, name, text string) {
	t.Helper()
	h := open(t, f, name, newFile)
	write(t, h, text, 0)
	closeHandle(t, h)
}

func read(t *testing.T, h *treefs.Handle) string {
	t.Helper()
	out := make([]byte, h.Stat().Size)
	if n, err := h.ReadAt(t.Context(), out, 0); n != len(out) || err != nil && err != io.EOF {
		t.Fatalf("%d of %d bytes, %v", n, len(out), err)
	}
	return string(out)
}

// TestSharedSpool opens one file with two writers and a reader, and checks what the reader and the
// tree see before and after each save.
func TestSharedSpool(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	a, b, r := open(t, f, "/x", newFile), open(t, f, "/x", os.O_RDWR), open(t, f, "/x", os.O_RDONLY)
	write(t, a, "hello world", 0)
	write(t, b, "W", 6)
	if got := read(t, r); got != "hello World" {
		t.Errorf("a reader of the same file system sees %q", got)
	}
	if info, err := f.Stat(t.Context(), "/x"); err != nil || info.Size != 11 {
		t.Errorf("the size: %d, %v", info.Size, err)
	}
	if all, err := f.List(t.Context(), "/"); err != nil || len(all) != 1 || all[0].Size != 11 {
		t.Errorf("the list: %+v, %v", all, err)
	}
	if got := tree.Content("/x"); !strings.Contains(got, "not exist") {
		t.Errorf("the tree has %q before the close", got)
	}
	closeHandle(t, a)
	if got := tree.Content("/x"); got != "hello World" {
		t.Errorf("the tree has %q", got)
	}
	if err := b.Truncate(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	write(t, b, "!", 7)
	closeHandle(t, b)
	if got := tree.Content("/x"); got != "hello\x00\x00!" {
		t.Errorf("the tree has %q", got)
	}
	if got := read(t, r); got != "hello\x00\x00!" {
		t.Errorf("the reader sees %q", got)
	}
	closeHandle(t, r)
	if _, writes := tree.Calls(); writes != 2 {
		t.Errorf("%d writes to the tree, want one per writer", writes)
	}
}

// TestRandomWrites applies random writes and truncations to a file and to a byte slice, and
// compares them.
func TestRandomWrites(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	random := rand.New(rand.NewPCG(1, 2))
	var want []byte
	for range 8 {
		h := open(t, f, "/x", os.O_RDWR|os.O_CREATE)
		for range 20 {
			switch random.IntN(4) {
			case 0:
				size := random.IntN(1 << 20)
				if err := h.Truncate(t.Context(), int64(size)); err != nil {
					t.Fatal(err)
				}
				want = append(want, make([]byte, 1<<20)...)[:size]
			default:
				off, p := random.IntN(1<<20), bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(1<<16))
				if len(want) < off+len(p) {
					want = append(want, make([]byte, off+len(p)-len(want))...)
				}
				copy(want[off:], p)
				write(t, h, string(p), int64(off))
			}
			if got := read(t, h); got != string(want) {
				t.Fatal("the handle's content differs from the model")
			}
		}
		closeHandle(t, h)
		if tree.Content("/x") != string(want) {
			t.Fatal("the saved content differs from the model")
		}
	}
}

// TestReadAhead checks that a sequential read fetches each block once.
func TestReadAhead(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	want := make([]byte, 5<<20+12345)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	if _, err := f.Put(t.Context(), "/x", api.FileInfo{Mode: 0o600}, bytes.NewReader(want)); err != nil {
		t.Fatal(err)
	}
	h := open(t, f, "/x", os.O_RDONLY)
	defer closeHandle(t, h)
	var got []byte
	p := make([]byte, 128<<10)
	for {
		n, err := h.ReadAt(t.Context(), p, int64(len(got)))
		got = append(got, p[:n]...)
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, want) {
		t.Error("the content differs")
	}
	if reads, _ := tree.Calls(); reads > 6 {
		t.Errorf("%d reads of the tree, want 6", reads)
	}
}

func TestNames(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	ctx := t.Context()
	for _, name := range []string{"/a", "/a/b", "/empty", "/full"} {
		if err := f.Mkdir(ctx, name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	put(t, f, "/a/x", "x")
	put(t, f, "/full/y", "y")
	for name, c := range map[string]struct {
		err  error
		want error
	}{
		"mkdir of an existing folder":   {f.Mkdir(ctx, "/a", 0o755), fs.ErrExist},
		"a file over a folder":          {f.Rename(ctx, "/a/x", "/empty", true), api.ErrIsFolder},
		"a folder over a file":          {f.Rename(ctx, "/empty", "/a/x", true), api.ErrNotFolder},
		"a folder over a non-empty one": {f.Rename(ctx, "/empty", "/full", true), api.ErrNotEmpty},
		"a folder into itself":          {f.Rename(ctx, "/a", "/a/b/c", true), api.ErrInput},
		"rename without replacing":      {f.Rename(ctx, "/a/x", "/full/y", false), fs.ErrExist},
		"rename into a missing folder":  {f.Rename(ctx, "/a/x", "/none/x", true), fs.ErrNotExist},
		"rename of a missing file":      {f.Rename(ctx, "/none", "/x", true), fs.ErrNotExist},
		"removal of a non-empty folder": {f.Remove(ctx, "/full", false), api.ErrNotEmpty},
		"removal of a missing file":     {f.Remove(ctx, "/none", false), fs.ErrNotExist},
		"a name too long":               {f.Mkdir(ctx, "/"+strings.Repeat("n", 256), 0o755), treefs.ErrTooLong},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: %v, want %v", name, c.err, c.want)
		}
	}
	if _, err := f.Open(ctx, "/a", os.O_RDONLY, 0); !errors.Is(err, api.ErrIsFolder) {
		t.Errorf("opening a folder: %v", err)
	}
	if _, err := f.Open(ctx, "/a/x", newFile|os.O_EXCL, 0); !errors.Is(err, fs.ErrExist) {
		t.Errorf("exclusive creation of an existing file: %v", err)
	}
	if err := f.Rename(ctx, "/a", "/empty", true); err != nil {
		t.Errorf("a folder over an empty one: %v", err)
	}
	if got := tree.Content("/empty/x"); got != "x" {
		t.Errorf("the moved file has %q", got)
	}
}

// TestMovedWhileOpen moves, replaces and removes files that are being written.
func TestMovedWhileOpen(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	ctx := t.Context()
	if err := f.Mkdir(ctx, "/d", 0o755); err != nil {
		t.Fatal(err)
	}
	h := open(t, f, "/d/x", newFile)
	write(t, h, "one", 0)
	if err := f.Remove(ctx, "/d", false); !errors.Is(err, api.ErrNotEmpty) {
		t.Errorf("removing a folder that has an unsaved file: %v", err)
	}
	if err := f.Rename(ctx, "/d", "/e", true); err != nil {
		t.Fatal(err)
	}
	write(t, h, "two", 3)
	replaced := open(t, f, "/y", newFile)
	write(t, replaced, "lost", 0)
	if err := f.Rename(ctx, "/e/x", "/y", true); err != nil {
		t.Fatal(err)
	}
	closeHandle(t, replaced)
	closeHandle(t, h)
	if got := tree.Content("/y"); got != "onetwo" {
		t.Errorf("the moved file has %q", got)
	}
	h = open(t, f, "/z", newFile)
	write(t, h, "gone", 0)
	if err := f.Remove(ctx, "/z", false); err != nil {
		t.Fatal(err)
	}
	if got := read(t, h); got != "gone" {
		t.Errorf("the handle of a removed file reads %q", got)
	}
	closeHandle(t, h)
	if _, err := tree.Stat(ctx, "/z"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a removed file reappeared: %v", err)
	}
}

// TestAttributes checks that a mode and a time set on an unsaved file are saved with it.
func TestAttributes(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	h := open(t, f, "/x", newFile)
	write(t, h, "x", 0)
	mode, then := fs.FileMode(0o444), time.Unix(1e9, 0)
	if err := f.SetAttributes(t.Context(), "/x", &mode, &then); err != nil {
		t.Fatal(err)
	}
	if _, writes := tree.Calls(); writes != 0 {
		t.Error("attributes were written before the file")
	}
	closeHandle(t, h)
	if info, err := tree.Stat(t.Context(), "/x"); err != nil || info.Mode != 0o444 || !info.ModTime.Equal(then) {
		t.Errorf("%+v, %v", info, err)
	}
}

// TestFailedSave checks that Flush and Close report a failed save, and that the old version
// remains.
func TestFailedSave(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	put(t, f, "/x", "before")
	h := open(t, f, "/x", newFile)
	write(t, h, "after", 0)
	tree.Fail(api.ErrUnreachable)
	if err := h.Flush(t.Context()); !errors.Is(err, api.ErrUnreachable) {
		t.Errorf("flush: %v", err)
	}
	if err := h.Close(t.Context()); !errors.Is(err, api.ErrUnreachable) {
		t.Errorf("close: %v", err)
	}
	r := open(t, f, "/x", os.O_RDONLY)
	defer closeHandle(t, r)
	if got := read(t, r); got != "before" {
		t.Errorf("read %q", got)
	}
}

func TestReadOnlyAndRoot(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	if err := f.Mkdir(t.Context(), "/sub", 0o755); err != nil {
		t.Fatal(err)
	}
	put(t, f, "/sub/x", "x")
	sub := newFS(t, tree, treefs.Options{Root: "/sub", ReadOnly: true})
	h := open(t, sub, "/../x", os.O_RDONLY)
	if got := read(t, h); got != "x" {
		t.Errorf("read %q", got)
	}
	closeHandle(t, h)
	_, opened := sub.Open(t.Context(), "/x", os.O_RDWR, 0)
	for _, err := range []error{opened, sub.Remove(t.Context(), "/x", false), sub.Mkdir(t.Context(), "/d", 0), sub.Rename(t.Context(), "/x", "/y", true)} {
		if !errors.Is(err, treefs.ErrReadOnly) {
			t.Errorf("got %v, want ErrReadOnly", err)
		}
	}
}
