package treefs_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/protocol"
)

// cutOff is a tree and its leases, one of whose methods fails for a time after its first call.
type cutOff struct {
	treefs.Tree
	treefs.Leases

	method string
	length time.Duration
	began  time.Time
}

func (c *cutOff) fails(method string) bool {
	if method != c.method {
		return false
	}
	if c.began.IsZero() {
		c.began = time.Now()
	}
	return time.Since(c.began) < c.length
}

func (c *cutOff) Stat(ctx context.Context, path string) (api.FileInfo, error) {
	if c.fails("Stat") {
		return api.FileInfo{}, errors.Join(fs.ErrNotExist, api.ErrUnreachable)
	}
	return c.Tree.Stat(ctx, path)
}

func (c *cutOff) List(ctx context.Context, path string) ([]api.FileInfo, error) {
	if c.fails("List") {
		return nil, api.ErrUnreachable
	}
	return c.Tree.List(ctx, path)
}

func (c *cutOff) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	if !c.fails("Read") {
		return c.Tree.Read(ctx, info, offset, length, w)
	}
	if offset == 0 { // the first byte still arrives
		return errors.Join(c.Tree.Read(ctx, info, 0, 1, w), api.ErrNotFound)
	}
	return api.ErrNotFound
}

func (c *cutOff) WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	saved, err := c.Tree.WriteHere(ctx, info, r)
	if c.fails("WriteHere") {
		return api.FileInfo{}, api.ErrMaybe
	}
	return saved, err
}

func (c *cutOff) Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error {
	if c.fails("Mkdir") {
		return api.ErrUnreachable
	}
	return c.Tree.Mkdir(ctx, path, mode, parents)
}

func (c *cutOff) Rename(ctx context.Context, from, to string) error {
	if c.fails("Rename") {
		return errors.New("only 1 of 3 copies could be made")
	}
	return c.Tree.Rename(ctx, from, to)
}

func (c *cutOff) Remove(ctx context.Context, path string, all bool) error {
	err := c.Tree.Remove(ctx, path, all)
	if c.fails("Remove") {
		return api.ErrMaybe
	}
	return err
}

func (c *cutOff) Lock(ctx context.Context, q api.LockRequest) (bool, error) {
	if c.fails("Lock") {
		return false, api.ErrUnreachable
	}
	return c.Leases.Lock(ctx, q)
}

// duringOutage returns a file system with a grace whose tree has the file /f, and that tree without the outage.
func duringOutage(t *testing.T, method string, length time.Duration) (*treefs.FS, *treefstest.Tree) {
	tree := treefstest.New(t)
	put(t, newFS(t, tree, treefs.Options{}), "/f", "old")
	c := &cutOff{Tree: tree, Leases: treefstest.NewLeases(), method: method, length: length}
	return newFS(t, c, treefs.Options{Leases: c, Grace: protocol.Grace}), tree
}

// useEveryWay needs each method of cutOff but Remove. It stops at the first error.
func useEveryWay(t *testing.T, f *treefs.FS) error {
	ctx := t.Context()
	h, err := f.Open(ctx, "/f", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer h.Close(ctx)
	content := make([]byte, len("old"))
	for _, step := range []func() error{
		func() error {
			_, err := h.Lock(ctx, treefs.Lock{Exclusive: true, End: treefs.WholeFile}, false)
			return err
		},
		func() error { _, err := h.ReadAt(ctx, content, 0); return err },
		func() error { _, err := h.WriteAt(ctx, content, treefs.AtEnd); return err },
		func() error { return h.Flush(ctx) },
		func() error { return f.Mkdir(ctx, "/d", 0o755) },
		func() error { return f.Rename(ctx, "/f", "/d/f", true) },
		func() error { _, err := f.List(ctx, "/d"); return err },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func TestOperationsWaitOutAnOutage(t *testing.T) {
	for _, method := range []string{"Stat", "List", "Read", "WriteHere", "Mkdir", "Rename", "Lock"} {
		t.Run(method, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				const short = protocol.Grace - 5*time.Second
				f, tree := duringOutage(t, method, short)
				began := time.Now()
				err := useEveryWay(t, f)
				if got := tree.Content("/d/f"); err != nil || got != "oldold" || len(tree.Conflicts()) > 0 || time.Since(began) < short {
					t.Errorf("after %v: %v; the file has %q, and the conflicts %q", time.Since(began), err, got, tree.Conflicts())
				}

				f, _ = duringOutage(t, method, protocol.Grace+5*time.Second)
				if err := useEveryWay(t, f); !errors.Is(err, treefs.ErrOutage) || errors.Is(err, fs.ErrNotExist) {
					t.Errorf("a longer outage gives %v", err)
				}
			})
		})
	}
}

func TestOnlyAnswersAreReportedAsAnswers(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f, _ := duringOutage(t, "Remove", time.Second)
		began := time.Now()
		if _, err := f.Stat(t.Context(), "/missing"); !errors.Is(err, fs.ErrNotExist) || time.Since(began) > time.Second {
			t.Errorf("a missing file gives %v after %v", err, time.Since(began))
		}
		if err := f.Remove(t.Context(), "/f", false); !errors.Is(err, treefs.ErrOutage) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a removal that took effect unnoticed gives %v", err)
		}
	})
}
