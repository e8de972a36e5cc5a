package node

import (
	"context"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/protocol"
)

// parallelParts bounds the parts of a result that are linked at once.
const parallelParts = 64

// NameResult puts the result of a job in the tree. It creates or replaces a file, or with parts
// creates a directory of part-00000, part-00001 and so on. Content is transferred only to nodes that must
// now hold it, and a large file is spread over the nodes that have its parts. NameResult fails as Node.Result
// does, and with fs.ErrNotExist, ErrIsFolder and, if the directory exists, fs.ErrExist.
func (t *Tree) NameResult(ctx context.Context, job protocol.CID, name string, parts bool) (provisional bool, err error) {
	clean, err := namespace.Clean(name)
	if err != nil {
		return false, err
	}
	s, err := t.n.core.Jobs.Finished(ctx, job)
	if err != nil {
		return false, err
	}
	provisional = s.State == protocol.StateProvisional
	if !parts {
		size, err := t.n.Size(ctx, s.Root)
		if err != nil {
			return false, err
		}
		if s.Parts > 1 {
			return provisional, t.n.core.Files.LinkResult(ctx, resultFile(clean, s.Root, size))
		}
		return provisional, t.Link(ctx, resultFile(clean, s.Root, size))
	}
	all, _, err := t.n.core.Jobs.PartsOf(ctx, s)
	if err != nil {
		return false, err
	}
	if err := t.Mkdir(ctx, clean, 0o755, false); err != nil {
		return false, err
	}
	group, linking := errgroup.WithContext(ctx)
	group.SetLimit(parallelParts)
	for i, part := range all {
		group.Go(func() error {
			return t.Link(linking, resultFile(path.Join(clean, client.PartName(i)), part.CID, part.Size))
		})
	}
	if err = group.Wait(); err != nil { // some parts must not pass for the whole result
		_ = t.RemovePermanently(context.WithoutCancel(ctx), clean, true)
	}
	return provisional, err
}

func resultFile(name string, root protocol.CID, size int64) FileInfo {
	return FileInfo{Path: name, CID: root, Size: size, Mode: 0o644, ModTime: time.Now()}
}
