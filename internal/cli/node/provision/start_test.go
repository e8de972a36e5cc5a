package provision

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestStartDialsUnadmittedNode uses an ssh whose node reports a private address, and then waits until
// it is dialed.
func TestStartDialsUnadmittedNode(t *testing.T) {
	const id = "/tcp/7/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"
	dir := t.TempDir()
	dialed := filepath.Join(dir, "dialed")
	script := `#!/bin/sh
if [ "$1" = -G ]; then echo user ada; echo hostname 203.0.113.7; exit; fi
echo "` + mark + unadmitted + ` /ip4/10.0.0.2` + id + `"
for i in $(seq 600); do [ -e "` + dialed + `" ] && echo "` + mark + `status up" && exit; sleep 0.05; done
`
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	var got []string
	var progress strings.Builder
	o := Options{Destination: "box", Progress: &progress, Connect: func(_ context.Context, addrs []string) error {
		got = addrs
		return os.WriteFile(dialed, nil, 0o600)
	}}
	found, err := o.start(t.Context(), "token")
	if err != nil || found["status"] != "up" {
		t.Errorf("start returned %v, %v:\n%s", found, err, &progress)
	}
	if want := []string{"/ip4/203.0.113.7" + id, "/ip4/10.0.0.2" + id}; !slices.Equal(got, want) {
		t.Errorf("dialed %v, want %v", got, want)
	}
}
