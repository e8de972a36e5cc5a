package localtest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/data/car"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// blocks is the block store of a Node. Each file is a single block.
type blocks struct{ n *Node }

// Get implements dag.Getter.
func (b blocks) Get(_ context.Context, c protocol.CID) ([]byte, error) {
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	data, ok := b.n.files[c]
	if !ok {
		return nil, cause.Mark(fmt.Errorf("%w: %s", api.ErrNotFound, c), dag.ErrNotFound)
	}
	return data, nil
}

// Put implements dag.Putter.
func (b blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	if !c.Verify(data) {
		return dag.ErrMismatch
	}
	b.n.mu.Lock()
	defer b.n.mu.Unlock()
	b.n.files[c] = bytes.Clone(data)
	return nil
}

// file applies the script for method, and returns an added file.
func (n *Node) file(ctx context.Context, method string, c protocol.CID) ([]byte, error) {
	if err := n.enter(ctx, method); err != nil {
		return nil, err
	}
	return blocks{n}.Get(ctx, c)
}

func (n *Node) handleContent(mux *http.ServeMux) {
	answer(n, mux, route.PlanRestore, "PlanRestore", func(route.Name) []api.RestoreStep { return nil })
	route.Add.Handle(mux, n.add)
	route.ImportCAR.Handle(mux, n.importCAR)
	route.Bundle.Handle(mux, n.holdBundle)
	route.FileSet.Handle(mux, n.holdFileSet)
	answer(n, mux, route.Identify, "Identify", func(q route.Paths) (found []string) {
		for _, path := range q.Paths {
			found = append(found, localfile.Identity(string(path)))
		}
		return found
	})
	route.Cat.Handle(mux, func(ctx context.Context, c protocol.CID, w io.Writer) error {
		data, err := n.file(ctx, "Cat", c)
		_, failed := w.Write(data)
		return cmp.Or(err, failed)
	})
	route.Size.Handle(mux, func(ctx context.Context, c protocol.CID) (route.SizeReply, error) {
		data, err := n.file(ctx, "Size", c)
		return route.SizeReply{Bytes: int64(len(data))}, err
	})
	route.Get.Handle(mux, func(ctx context.Context, q route.Export, report api.Progress) (route.None, error) {
		record(n, &n.paths, q.Path)
		data, err := n.file(ctx, "Get", q.CID)
		if err == nil {
			report(int64(len(data)), int64(len(data)))
			err = os.WriteFile(q.Path, data, 0o600)
		}
		return route.None{}, err
	})
	route.ExportCAR.Handle(mux, func(ctx context.Context, c protocol.CID, w io.Writer) error {
		if _, err := n.file(ctx, "ExportCAR", c); err != nil {
			return err
		}
		return car.WriteCAR(ctx, w, blocks{n}, c)
	})
	route.Find.Handle(mux, func(ctx context.Context, q route.Pinning) ([]api.Holder, error) {
		_, err := n.file(ctx, "Find", q.CID)
		return []api.Holder{{ID: n.State.ID, Region: "default", Whole: true}}, err
	})
	finish(n, mux, route.Pin, "Pin", func(q route.Pinning) api.Pin {
		return api.Pin{CID: q.CID, Copies: max(q.Copies, 1), By: n.State.ID, Until: until(q.Keep)}
	})
	act(n, mux, route.Unpin, "Unpin", api.ErrNotPinned)
	answer(n, mux, route.Pins, "Pins", func(route.Pinning) []api.Pin {
		c := rawCID(nil)
		return []api.Pin{{CID: c, Copies: 3, By: n.State.ID}, {CID: c, Path: "/data/empty", Copies: 2, By: n.State.ID}}
	})
	answer(n, mux, route.Usage, "Usage", func(route.None) []api.StoreUsage {
		jobs := []api.JobBytes{{Job: rawCID([]byte("job")), Bytes: 4 << 20}}
		return []api.StoreUsage{
			{Node: n.State.ID, Files: 9 << 20, Held: 2 << 20, Jobs: 5 << 20, Writes: 1 << 20, Caches: 3 << 20, Free: 1 << 30, Reserve: 32 << 20, LargestJobs: jobs},
		}
	})
	finish(n, mux, route.Collect, "Collect", func(o route.CollectOptions) route.Collected {
		done := route.Collected{Blocks: 2, Bytes: 3 << 20, Kept: 40}
		if !o.All {
			done.Waiting = 1
		} else if o.DryRun {
			done.JobBytes = 5 << 20
		}
		return done
	})
	damaged := []protocol.CID{rawCID([]byte("a")), rawCID([]byte("b"))}
	finish(n, mux, route.Scrub, "Scrub", func(route.Rate) api.Scrubbed {
		return api.Scrubbed{Blocks: 42, Bytes: 5 << 20, Damaged: damaged, Repaired: damaged[:1]}
	})
	finish(n, mux, route.Backup, "Backup", func(q route.BackupDir) api.BackedUp {
		return api.BackedUp{Dir: q.Path, Bytes: 5 << 20, CopiedBytes: 1 << 20}
	})
	finish(n, mux, route.Check, "Check", func(route.Rate) api.Checked {
		return api.Checked{
			Scrubbed: api.Scrubbed{Blocks: 42, Bytes: 5 << 20, Damaged: damaged[:1], Repaired: damaged[:1]},
			Mended:   []api.Lack{{CID: damaged[0], For: "/data/a", Missing: 2}},
			Lost:     []api.Lack{{CID: damaged[0], For: "/data/b", Missing: 1}},
		}
	})
}

func rawCID(data []byte) protocol.CID { return protocol.NewCID(protocol.CodecRaw, data) }

// until returns when content expires on a node whose clock stands at the epoch.
func until(keep time.Duration) time.Time {
	if keep == 0 {
		return time.Time{}
	}
	return time.Unix(0, 0).Add(keep)
}

func (n *Node) add(ctx context.Context, q route.Import, report api.Progress) (api.Added, error) {
	record(n, &n.paths, q.Path)
	if err := n.enter(ctx, "Add"); err != nil {
		return api.Added{}, err
	}
	data, err := os.ReadFile(q.Path)
	if err != nil {
		return api.Added{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	added := api.Added{CID: rawCID(data), Bytes: int64(len(data)), Files: 1, Copies: 1, Until: until(q.Keep)}
	report(0, added.Bytes)
	report(added.Bytes, added.Bytes)
	return added, blocks{n}.Put(ctx, added.CID, data)
}

// importCAR stores every block of the file.
func (n *Node) importCAR(ctx context.Context, q route.Content, report api.Progress) (out api.ImportedCAR, err error) {
	if err := n.enter(ctx, "ImportCAR"); err != nil {
		return out, err
	}
	out.Copies = 1
	out.Roots, err = car.ReadCAR(ctx, blocks{n}, q.Body, func(bytes int64) {
		out.Blocks++
		out.Bytes = bytes
		report(bytes, max(0, q.Size))
	})
	if err != nil {
		return api.ImportedCAR{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return out, nil
}

// holdBundle stores the set's blocks, and forgets its root when the client disconnects.
func (n *Node) holdBundle(ctx context.Context, q route.Content, report func(route.Root)) (none route.None, err error) {
	if err := n.enter(ctx, "StoreBundle"); err != nil {
		return none, err
	}
	set, err := bundlefile.Store(ctx, blocks{n}, q.Body)
	if err != nil {
		return none, err
	}
	report(route.Root{CID: set.CID})
	<-ctx.Done()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.files, set.CID)
	return none, ctx.Err()
}

// holdFileSet stores the tar file of a set as a single block.
func (n *Node) holdFileSet(ctx context.Context, q route.Content, report func(route.Root)) (route.None, error) {
	data, err := io.ReadAll(q.Body)
	if err != nil {
		return route.None{}, err
	}
	root := rawCID(data)
	if err := (blocks{n}).Put(ctx, root, data); err != nil {
		return route.None{}, err
	}

	report(route.Root{CID: root})
	<-ctx.Done()
	return route.None{}, ctx.Err()
}
