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

// ErrAddress is wrapped by the errors about an address that a gateway cannot have.
var ErrAddress = errors.New("a gateway serves whoever reaches it, so it takes a loopback address and a port: 127.0.0.1:8080 or [::1]:8080")

// CheckAddress fails with ErrAddress unless addr is a loopback address with a port.
func CheckAddress(addr string) error {
	if loopback.CheckAddress(addr) != nil {
		return fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	return nil
}

// Listen takes a loopback address; port 0 is any that is free. It fails with
// ErrAddress for other addresses. Whoever calls it calls Serve, or Close.
func Listen(addr string) (net.Listener, error) {
	if err := CheckAddress(addr); err != nil {
		return nil, err
	}
	return loopback.Listen(addr)
}

// Serve serves content, which New makes, until ctx ends, and closes ln. All requests have
// ended when it returns.
func Serve(ctx context.Context, ln net.Listener, content http.Handler, log *slog.Logger) error {
	if err := loopback.ServeOnly(ctx, ln, content, log); err != nil {
		return fmt.Errorf("serving the gateway: %w", err)
	}
	return nil
}
