// Package images is the feature with which a node runs commands in container images.
package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/images/imagecache"
	"github.com/meshnode/meshnode/internal/feature/images/layer"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Feature returns the feature, and why the machine cannot run images, or nil.
func Feature(n *core.Node, host *commands.Host) (f core.Feature, unavailable error) {
	cache := imagecache.New(imagecache.Config{NodeDir: n.Config.Dir, Group: n.Group})
	provider := &Provider{Cache: cache, Inputs: host.Inputs, Holders: n.Replicas.SourcesOf}
	host.Images = provider.Provide
	if !host.IsAllowed() {
		return f, nil
	}
	if err := sandbox.ProbeImages(n.Config.Dir, host.Tenants.Confines()); err != nil {
		return f, err
	}
	f.Offer.Labels = []string{protocol.LabelImages}
	return f, nil
}

// Provider provides the images of jobs. It is safe for concurrent use.
type Provider struct {
	Cache  *imagecache.Cache
	Inputs task.Inputs
	// Holders, if set, returns the nodes that have a whole layer.
	Holders func(ctx context.Context, root protocol.CID) []peer.ID
}

// Provide is a commands.ImageProvider.
func (p *Provider) Provide(ctx context.Context, w *task.Work, img *api.Image) (root *command.Image, release func(), err error) {
	platform := image.Platform(img, runtime.GOARCH)
	if platform == nil {
		return nil, nil, failure(img, fmt.Errorf("it has no variant for linux/%s", runtime.GOARCH))
	}

	what := "the image " + img.Reference
	progress := &stream.Progress{Report: func(done, total int64) { w.Preparing(what, done, total) }}
	defer progress.End()
	dir, release, err := p.Cache.Provide(ctx, img.Reference, platform.Layers, func(ctx context.Context, l api.ImageLayer) (io.ReadCloser, error) {
		progress.Expect(l.Size) // cached layers are never opened
		return p.openLayer(ctx, w.Manifest.Submitter, l.CID, progress)
	})
	if err != nil {
		return nil, nil, failure(img, err)
	}

	process := image.ProcessOf(platform)
	return &command.Image{
		Root: dir, Name: img.Reference, Digest: img.Digest, Env: platform.Env,
		Entrypoint: platform.Entrypoint, Cmd: platform.Cmd, WorkDir: platform.WorkDir,
		User: process.User, StopSignal: process.StopSignal,
	}, release, nil
}

// failure says whether another node could do better.
func failure(img *api.Image, err error) *task.Failed {
	var failed *task.Failed
	switch {
	case errors.As(err, &failed): // a layer is unreachable
		return failed
	case errors.Is(err, layer.ErrInvalid):
		text := fmt.Sprintf("the image %s is refused: %v; rebuild it, or if its source is intact, "+
			"replace the mesh's copy by submitting with --pull-again", img.Reference, err)
		return (&task.Failed{Kind: protocol.FailLoad, Text: text}).Because(err)
	}
	return commands.ImageUnavailable(img, err)
}

// layerReader reads a layer as its blocks arrive. They stay in the store as a cache, from which other
// workers get them.
type layerReader struct {
	io.Reader
	get    *task.Tracker
	cancel context.CancelFunc
}

// Close cancels the read-ahead and waits for it.
func (r *layerReader) Close() error {
	r.cancel()
	r.get.End()
	return nil
}

func (p *Provider) openLayer(ctx context.Context, submitter peer.ID, root protocol.CID, progress io.Writer) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	sources := protocol.Input{CID: root, Holders: p.layerSources(ctx, submitter, root)}
	r := &layerReader{get: &task.Tracker{Getter: p.Inputs.Getter([]protocol.Input{sources})}, cancel: cancel}
	file, err := storage.NewFile(ctx, r.get, root)
	if err != nil {
		defer r.Close()
		return nil, r.get.Failure(root, err)
	}
	r.Reader = io.TeeReader(r.get.Reader(root, file), progress)
	return r, nil
}

// layerSources returns the nodes to ask first for a layer. The submitter is not among them: it has sent
// the layer once, and often has the slowest link.
func (p *Provider) layerSources(ctx context.Context, submitter peer.ID, root protocol.CID) []peer.ID {
	if p.Holders == nil {
		return nil
	}
	return slices.DeleteFunc(p.Holders(ctx, root), func(id peer.ID) bool { return id == submitter })
}
