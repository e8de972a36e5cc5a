// Package treefstest provides the shared tree and the lease service of a single node, for tests. They
// follow the real rules. All methods are safe for concurrent use.
package treefstest

import (
	"context"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/protocol"
)

// Tree is a shared tree that counts calls and fails on request. It has no cache, so it shows what
// other nodes would see.
type Tree struct {
	*meshfs.Tree

	t             testing.TB
	reads, writes atomic.Int32
	failWrite     atomic.Pointer[error]
	failLookup    atomic.Pointer[func(op, name string) error]
}

// New returns an empty tree, which lasts until the test ends. For virtual time, use clustertest.Run.
func New(t testing.TB) *Tree {
	t.Helper()
	tree := &Tree{Tree: startAlone(t), t: t}
	tree.Fail(nil)
	tree.FailLookups(nil)
	return tree
}

// Fail makes all writes of files fail with err. A nil error restores normal behavior.
func (t *Tree) Fail(err error) { t.failWrite.Store(&err) }

// FailLookups makes Stat and List return the error that fail returns for the operation ("stat" or
// "list") and the path. A nil function restores normal behavior.
func (t *Tree) FailLookups(fail func(op, name string) error) { t.failLookup.Store(&fail) }

func lookUp[T any](ctx context.Context, t *Tree, op, name string, do func(context.Context, string) (T, error)) (none T, _ error) {
	if fail := *t.failLookup.Load(); fail != nil {
		if err := fail(op, name); err != nil {
			return none, &fs.PathError{Op: op, Path: name, Err: err}
		}
	}
	return do(ctx, name)
}

func (t *Tree) Stat(ctx context.Context, name string) (api.FileInfo, error) {
	return lookUp(ctx, t, "stat", name, t.Tree.Stat)
}

func (t *Tree) List(ctx context.Context, name string) ([]api.FileInfo, error) {
	return lookUp(ctx, t, "list", name, t.Tree.List)
}

func (t *Tree) Rename(ctx context.Context, from, to string) error {
	return t.Copy(ctx, from, to, meshfs.CopyOptions{Move: true})
}

func (t *Tree) CopyNew(ctx context.Context, from, to string, move bool) error {
	return t.Copy(ctx, from, to, meshfs.CopyOptions{Move: move, NoReplace: true})
}

func (t *Tree) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	t.reads.Add(1)
	return t.Tree.Read(ctx, info, offset, length, w)
}

func (t *Tree) Write(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	return t.write(ctx, info, r, true)
}

func (t *Tree) WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	return t.write(ctx, info, r, false)
}

func (t *Tree) write(ctx context.Context, info api.FileInfo, r io.Reader, wait bool) (api.FileInfo, error) {
	t.writes.Add(1)
	if err := *t.failWrite.Load(); err != nil {
		return info, err
	}
	return t.Tree.Write(ctx, info, r, wait)
}

func (t *Tree) Copied(context.Context, protocol.CID) error { return nil }

// Calls returns the number of reads and writes of content.
func (t *Tree) Calls() (reads, writes int) { return int(t.reads.Load()), int(t.writes.Load()) }

// Content returns the content of a file, or the text of the error from reading it.
func (t *Tree) Content(name string) string {
	var out strings.Builder
	info, err := t.Stat(context.Background(), name)
	if err == nil {
		err = t.Read(context.Background(), info, 0, -1, &out)
	}
	if err != nil {
		return err.Error()
	}
	return out.String()
}

// Conflicts returns the contents of all conflict files, sorted.
func (t *Tree) Conflicts() (contents []string) {
	err := treewalk.Walk(context.Background(), t.Tree, "/", func(info api.FileInfo) error {
		if info.ConflictOf != "" {
			contents = append(contents, t.Content(info.Path))
		}
		return nil
	})
	if err != nil {
		t.t.Error(err)
	}
	slices.Sort(contents)
	return contents
}
