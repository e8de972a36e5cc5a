package localapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// firstReleaseNode responds like a node of the first release.
type firstReleaseNode struct{}

func (firstReleaseNode) RoundTrip(r *http.Request) (*http.Response, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/peers", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`[{"name": "a"}]`)) })
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestPeersOfFirstReleaseNode(t *testing.T) {
	c := newClient("/home", firstReleaseNode{})
	if peers, silent, err := c.AllPeers(t.Context()); err != nil || len(peers) != 1 || peers[0].Name != "a" || len(silent) > 0 {
		t.Errorf("got %v, %v, %v", peers, silent, err)
	}
}
