package webdav

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/internal/server/treefs"
)

// ErrAddress is wrapped by the errors about an address that cannot be served on.
var ErrAddress = errors.New("there are no passwords, so WebDAV is served on a loopback address and a port only: 127.0.0.1:8081 or [::1]:8081")

// Listen takes a loopback address; port 0 is any that is free. It fails with ErrAddress for
// other addresses. Whoever calls it calls Serve, or closes it.
func Listen(addr string) (net.Listener, error) {
	ln, err := loopback.Listen(addr)
	if errors.Is(err, loopback.ErrAddress) {
		return nil, fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	return ln, err
}

// Serve serves a file system until ctx ends, and closes ln.
func Serve(ctx context.Context, ln net.Listener, tree *treefs.FS, log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if err := loopback.Serve(ctx, ln, New(tree, log), log); err != nil {
		return fmt.Errorf("serving WebDAV: %w", err)
	}
	return nil
}
