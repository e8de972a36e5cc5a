package nodeapi

import (
	"context"
	"net/http"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/server/window"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// handleWindow serves route.Window.
func handleWindow(mux *http.ServeMux, n *node.Node) {
	route.Window.Handle(mux, func(r *http.Request, _ route.None, accept route.Accept) error {
		if err := localapi.CountAsWindow(r.Context()); err != nil {
			return err
		}
		w, err := window.New(meshContent{n})
		if err != nil {
			return err
		}
		defer w.Close()
		conn, in, err := accept()
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(r.Context(), func() { _ = conn.Close() })()
		if err := localapi.SendFile(conn, w.File()); err != nil {
			return err
		}
		return w.Serve(r.Context(), in, conn)
	})
}

// meshContent is the window.Content of all files in the mesh.
type meshContent struct{ node *node.Node }

func (m meshContent) Open(ctx context.Context, root protocol.CID) (*unixfs.File, error) {
	return unixfs.NewFile(ctx, m.node.Blocks(ctx, root), root)
}

func (meshContent) Explain(root protocol.CID, err error) error { return replica.NotFound(root, err) }
