// Package dashboard connects the web page of meshnode ui to a node's local API, and opens it in a
// browser.
//
// The node that [NewNode] returns is safe for concurrent use.
package dashboard

import (
	"context"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/webui"
)

// NewNode adapts a client of the local API to the web page. Unless readOnly is set, the page can
// also make changes.
func NewNode(c *localapi.Client, home config.Home, readOnly bool) webui.Node {
	if readOnly {
		return &readOnlyNode{c, home}
	}
	return &writableNode{readOnlyNode{c, home}}
}

// readOnlyNode is the page's read-only view of a node. It adds this invocation's --dir to hints.
type readOnlyNode struct {
	*localapi.Client
	home config.Home
}

func (s *readOnlyNode) Program() string { return s.home.Command() }

func (s *readOnlyNode) Checkup(ctx context.Context) ([]api.Finding, error) {
	found, err := s.Client.Checkup(ctx)
	for i := range found {
		found[i].Hint = s.home.Localize(found[i].Hint)
	}
	return found, err
}

// writableNode also lets the page make changes.
type writableNode struct{ readOnlyNode }

func (d *writableNode) Files(ctx context.Context, directory string) ([]api.FileInfo, error) {
	return d.Tree().ListHolders(ctx, directory)
}

func (d *writableNode) Find(ctx context.Context, file string) (api.FileInfo, error) {
	return d.Tree().Stat(ctx, file)
}

func (d *writableNode) Fetch(ctx context.Context, file api.FileInfo, w io.Writer) error {
	return d.Tree().Read(ctx, file, 0, file.Size, w)
}

func (d *writableNode) Store(ctx context.Context, file string, r io.Reader) error {
	_, err := d.Tree().Write(ctx, api.FileInfo{Path: file, Mode: 0o644, ModTime: time.Now()}, r)
	return err
}
