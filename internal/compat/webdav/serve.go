package webdav

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// ErrAddress reports an address that the server refuses to listen on.
var ErrAddress = errors.New("WebDAV is not encrypted, so it needs a loopback address with a port, such as 127.0.0.1:8081 or [::1]:8081")

// Listen listens on a loopback address; port 0 selects a free port. It fails with ErrAddress for
// any other address. The caller must pass the listener to Serve or close it.
func Listen(addr string) (net.Listener, error) {
	ln, err := loopback.Listen(addr)
	if errors.Is(err, loopback.ErrAddress) {
		return nil, fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	return ln, err
}

// Serve serves a file system until ctx is canceled, and closes ln. Every request must have the token as its password.
func Serve(ctx context.Context, ln net.Listener, tree *treefs.FS, token string, log *slog.Logger) error {
	if err := loopback.Serve(ctx, ln, requireToken(token, New(tree, log)), log); err != nil {
		return fmt.Errorf("serving WebDAV: %w", err)
	}
	return nil
}

// requireToken keeps the machine's other users out. It accepts any user name.
func requireToken(token string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, ok := r.BasicAuth()
		if ok && subtle.ConstantTimeCompare([]byte(password), []byte(token)) == 1 {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="meshnode"`)
		http.Error(w, "the password must be the token that meshnode webdav has printed", http.StatusUnauthorized)
	})
}
