package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/meshnode/meshnode/internal/server/loopback"
)

// ErrAddress is wrapped by errors about an unsuitable gateway address.
var ErrAddress = errors.New("the gateway has no authentication, so it needs a loopback address and a port, such as 127.0.0.1:8080 or [::1]:8080")

// CheckAddress returns ErrAddress unless addr is a loopback address with a port.
func CheckAddress(addr string) error {
	if loopback.CheckAddress(addr) != nil {
		return fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	return nil
}

// Listen listens on a loopback address; port 0 selects a free port. It returns ErrAddress for any
// other address. The caller must pass the listener to Serve or close it.
func Listen(addr string) (net.Listener, error) {
	if err := CheckAddress(addr); err != nil {
		return nil, err
	}
	return loopback.Listen(addr)
}

// Serve serves content, a handler from New, until ctx is done. Before returning, it closes ln and
// waits for all requests.
func Serve(ctx context.Context, ln net.Listener, content http.Handler, log *slog.Logger) error {
	if err := loopback.ServeReadOnly(ctx, ln, content, log); err != nil {
		return fmt.Errorf("serving the gateway: %w", err)
	}
	return nil
}
