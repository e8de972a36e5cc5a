package input

import (
	"cmp"
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/frontend/upload"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// NewBundle is upload.NewBundle through a node's socket.
func NewBundle(ctx context.Context, c *localapi.Client, report api.Progress) bundlefile.Writer {
	return upload.NewBundle(ctx, socketStore{c}.storeBundle, report)
}

// NewFileSet is upload.NewFileSet through a node's socket.
func NewFileSet(ctx context.Context, c *localapi.Client, report api.Progress) *upload.FileSet {
	return upload.NewFileSet(ctx, socketStore{c}, report)
}

// socketStore implements upload.Node.
type socketStore struct{ client *localapi.Client }

func (s socketStore) storeBundle(ctx context.Context, r io.Reader) (protocol.CID, func(), error) {
	root, release, err := holdOpen(ctx, func(ctx context.Context, report func(route.Root)) (route.None, error) {
		return route.Bundle.Call(ctx, s.client, route.Content{Upload: route.Upload{Body: r}}, report)
	})
	return root.CID, release, err
}

func (s socketStore) StoreFileSet(ctx context.Context, r io.Reader) (protocol.CID, func(), error) {
	root, release, err := holdOpen(ctx, func(ctx context.Context, report func(route.Root)) (route.None, error) {
		return route.FileSet.Call(ctx, s.client, route.Content{Upload: route.Upload{Body: r}}, report)
	})
	return root.CID, release, err
}

func (s socketStore) HoldStored(ctx context.Context, roots []protocol.CID) ([]bool, func(), error) {
	answer, release, err := holdOpen(ctx, func(ctx context.Context, report func(route.Held)) (route.None, error) {
		return route.Hold.Call(ctx, s.client, route.Roots{CIDs: roots}, report)
	})
	return answer.Held, release, err
}

func (s socketStore) Glob(ctx context.Context, pattern string) ([]api.FileInfo, int, error) {
	return treewalk.Glob(ctx, s.client.Tree(), pattern)
}

// holdOpen returns the one report of a request that keeps something on the node for as long as it is open. Release
// ends the request.
func holdOpen[T any](ctx context.Context, call func(context.Context, func(T)) (route.None, error)) (report T, release func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	reported := make(chan T, 1)
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		_, err := call(ctx, func(r T) { reported <- r })
		ended <- cmp.Or(err, localapi.ErrGone)
	}()

	select {
	case report = <-reported:
		return report, func() {
			cancel()
			<-ended
		}, nil
	case err := <-ended:
		cancel()
		return report, nil, err
	}
}
