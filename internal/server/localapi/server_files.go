package localapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// HandleLocalFiles serves the routes with which a client makes sure that the node reads the files that
// the client means. Copies go to the directory tmp. Only the node's owner may reach mux.
func HandleLocalFiles(mux *http.ServeMux, tmp string) {
	route.Identify.Handle(mux, func(_ context.Context, q route.Paths) ([]string, error) {
		found := make([]string, len(q.Paths))
		for i, path := range q.Paths {
			found[i] = localfile.Identity(string(path))
		}
		return found, nil
	})
	route.Copies.Handle(mux, func(ctx context.Context, q route.Content, report func(route.Directory)) (route.None, error) {
		if err := os.MkdirAll(tmp, 0o700); err != nil {
			return route.None{}, err
		}
		dir, err := localfile.Unpack(q.Body, tmp)
		if err != nil {
			return route.None{}, fmt.Errorf("copying the files that the node cannot open itself: %w", err)
		}
		defer localfile.Remove(dir)
		// A tar file may end before the body does. Until then, the server would not notice a disconnect.
		if _, err := io.Copy(io.Discard, q.Body); err != nil {
			return route.None{}, err
		}
		report(route.Directory{Path: dir})
		<-ctx.Done()
		return route.None{}, ctx.Err()
	})
}
