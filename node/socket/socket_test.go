//go:build e2e

package socket_test

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/socket"
)

// TestServe checks that the command line's client can query an embedded node, and that Serve
// returns when the node stops.
func TestServe(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{Dir: t.TempDir(), Name: "inside", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Testing: true})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- socket.Serve(context.Background(), n) }()
	var client *localapi.Client
	for end := time.Now().Add(time.Minute); client == nil; {
		if client, err = localapi.Dial(n.Status().Dir); err != nil && time.Now().After(end) {
			t.Fatal(err)
		}
	}
	if st, err := client.Status(t.Context()); err != nil || st.ID != n.ID() || st.Name != "inside" {
		t.Errorf("Status returned %+v, %v", st, err)
	}
	_ = client.Close()
	if err := n.Close(); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Errorf("Serve returned %v", err)
	}
}
