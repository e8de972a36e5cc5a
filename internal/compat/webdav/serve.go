package webdav

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// ErrAddress reports an address that the server refuses to listen on.
var ErrAddress = errors.New("WebDAV has no passwords, so it needs a loopback address with a port, such as 127.0.0.1:8081 or [::1]:8081")

// Listen listens on a loopback address; port 0 selects a free port. It fails with ErrAddress for
// any other address. The caller must pass the listener to Serve or close it.
func Listen(addr string) (net.Listener, error) {
	ln, err := loopback.Listen(addr)
	if errors.Is(err, loopback.ErrAddress) {
		return nil, fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	return ln, err
}

// Serve serves a file system until ctx is canceled, and closes ln.
func Serve(ctx context.Context, ln net.Listener, tree *treefs.FS, log *slog.Logger) error {
	if err := loopback.Serve(ctx, ln, New(tree, log), log); err != nil {
		return fmt.Errorf("serving WebDAV: %w", err)
	}
	return nil
}
