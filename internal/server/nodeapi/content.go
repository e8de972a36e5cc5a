package nodeapi

import (
	"context"
	"io"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func handleContent(mux *http.ServeMux, n *node.Node) {
	route.Add.Handle(mux, func(ctx context.Context, q route.Import, report api.Progress) (api.Added, error) {
		return n.AddWith(ctx, q.Path, api.PinOptions{Copies: q.Copies, Keep: q.Keep, Spread: q.Spread}, report)
	})
	route.Cat.Handle(mux, n.Cat)
	route.Size.Handle(mux, func(ctx context.Context, c protocol.CID) (route.SizeReply, error) {
		size, err := n.Size(ctx, c)
		return route.SizeReply{Bytes: size}, err
	})
	route.Get.Handle(mux, func(ctx context.Context, q route.Export, report api.Progress) (route.None, error) {
		return route.None{}, n.Get(ctx, q.CID, q.Path, report)
	})
	route.ExportCAR.Handle(mux, n.ExportCAR)
	route.ImportCAR.Handle(mux, func(ctx context.Context, q route.Content, report api.Progress) (api.ImportedCAR, error) {
		return n.ImportCAR(ctx, q.Body, max(0, q.Size), report)
	})
	route.Bundle.Handle(mux, holdUpload(n.StoreBundle))
	route.FileSet.Handle(mux, holdUpload(n.StoreFileSet))
	route.Hold.Handle(mux, func(ctx context.Context, q route.Roots, report func(route.Held)) (route.None, error) {
		held, release, err := n.HoldStored(ctx, q.CIDs)
		if err != nil {
			return route.None{}, err
		}
		defer release()
		report(route.Held{Held: held})
		<-ctx.Done()
		return route.None{}, ctx.Err()
	})
	route.ExportFileSet.Handle(mux, n.ExportFileSet)
	route.CacheFiles.Handle(mux, func(ctx context.Context, q api.CachedFiles, report api.Progress) (route.Directory, error) {
		dir, err := n.CacheFiles(ctx, q, report)
		return route.Directory{Path: dir}, err
	})
	route.Pin.Handle(mux, func(ctx context.Context, q route.Pinning, _ api.Progress) (api.Pin, error) {
		return n.PinWith(ctx, q.CID, api.PinOptions{Copies: q.Copies, Keep: q.Keep, Spread: q.Spread})
	})
	route.Unpin.Handle(mux, func(ctx context.Context, q route.Pinning) error { return n.Unpin(ctx, q.CID) })
	route.Spread.Handle(mux, func(ctx context.Context, _ route.None) (api.Segments, error) { return n.Spread(ctx) })
	route.Pins.Handle(mux, func(ctx context.Context, q route.Pinning) ([]api.Pin, error) { return n.Pins(ctx, q.CID) })
	route.Find.Handle(mux, func(ctx context.Context, q route.Pinning) ([]api.Holder, error) { return n.Find(ctx, q.CID) })
	route.FindRanges.Handle(mux, func(ctx context.Context, q route.StoredFiles) ([][]api.FileRange, error) {
		return n.FindRanges(ctx, q.Files)
	})
	route.Usage.Handle(mux, func(ctx context.Context, _ route.None) ([]api.StoreUsage, error) {
		return n.StoreUsage(ctx), ctx.Err()
	})
	route.Collect.Handle(mux, func(ctx context.Context, o route.CollectOptions, _ api.Progress) (route.Collected, error) {
		collected, err := n.Collect(ctx, node.CollectOptions(o))
		return route.Collected(collected), err
	})
	route.Scrub.Handle(mux, func(ctx context.Context, q route.Rate, report api.Progress) (api.Scrubbed, error) {
		return n.Scrub(ctx, q.Rate, func(damaged int64) { report(damaged, 0) })
	})
	route.Check.Handle(mux, func(ctx context.Context, q route.Rate, report api.Progress) (api.Checked, error) {
		return n.Check(ctx, q.Rate, report)
	})
	route.Backup.Handle(mux, func(ctx context.Context, q route.BackupDir, report api.Progress) (api.BackedUp, error) {
		return n.Backup(ctx, q.Path, report)
	})
}

func handleIPFS(mux *http.ServeMux, n *node.Node) {
	route.IPFS.Handle(mux, localErr(n.IPFS))
	route.ConnectIPFS.Handle(mux, func(ctx context.Context, q route.Address) error { return n.ConnectIPFS(ctx, q.Addr) })
	route.PublishIPFS.Handle(mux, func(ctx context.Context, q route.Root, _ api.Progress) (api.Publication, error) {
		return n.PublishIPFS(ctx, q.CID)
	})
	route.UnpublishIPFS.Handle(mux, func(_ context.Context, q route.Root) error { return n.UnpublishIPFS(q.CID) })
	route.PublishedIPFS.Handle(mux, localErr(n.PublishedIPFS))
	route.FetchIPFS.Handle(mux, n.FetchIPFS)
}

// holdUpload returns a handler that stores its request's body, and keeps it until the client disconnects.
func holdUpload(
	store func(context.Context, io.Reader) (protocol.CID, func(), error),
) func(context.Context, route.Content, func(route.Root)) (route.None, error) {
	return func(ctx context.Context, q route.Content, report func(route.Root)) (route.None, error) {
		root, release, err := store(ctx, q.Body)
		if err != nil {
			return route.None{}, err
		}
		defer release()
		// A tar file ends before the body does. Until then, the server would not notice a disconnect.
		if _, err := io.Copy(io.Discard, q.Body); err != nil {
			return route.None{}, err
		}
		report(route.Root{CID: root})
		<-ctx.Done()
		return route.None{}, ctx.Err()
	}
}
