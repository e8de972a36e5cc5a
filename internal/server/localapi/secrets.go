package localapi

import (
	"context"
	"net/http"

	"github.com/meshnode/meshnode/node"
)

// secretKeeper is a Node that stores secrets.
type secretKeeper interface{ Secrets() *node.Secrets }

var _ secretKeeper = (*node.Node)(nil)

// secretRequest is the body of the requests that set and remove a secret.
type secretRequest struct {
	Name  string `json:"name"`
	Value []byte `json:"value,omitempty"` // not a string, because JSON would silently repair invalid UTF-8
}

// secretRoutes serves the node's secrets. No route returns a value.
func (s *Server) secretRoutes(mux *http.ServeMux) {
	keeper, ok := s.node.(secretKeeper)
	if !ok {
		return
	}
	mux.HandleFunc("GET /v1/secrets", func(w http.ResponseWriter, r *http.Request) {
		all, err := keeper.Secrets().List()
		reply(w, r, all, err)
	})
	mux.HandleFunc("POST /v1/secrets/set", withBody(func(w http.ResponseWriter, r *http.Request, q secretRequest) {
		reply(w, r, struct{}{}, keeper.Secrets().Set(q.Name, string(q.Value)))
	}))
	mux.HandleFunc("POST /v1/secrets/remove", withBody(func(w http.ResponseWriter, r *http.Request, q secretRequest) {
		reply(w, r, struct{}{}, keeper.Secrets().Remove(q.Name))
	}))
}

// Secrets describes the node's secrets.
func (c *Client) Secrets(ctx context.Context) ([]node.SecretInfo, error) {
	var all []node.SecretInfo
	err := c.call(ctx, http.MethodGet, "/v1/secrets", nil, &all)
	return all, err
}

// SetSecret stores or replaces a secret.
func (c *Client) SetSecret(ctx context.Context, name string, value []byte) error {
	return c.call(ctx, http.MethodPost, "/v1/secrets/set", secretRequest{name, value}, &struct{}{})
}

// RemoveSecret removes a secret.
func (c *Client) RemoveSecret(ctx context.Context, name string) error {
	return c.call(ctx, http.MethodPost, "/v1/secrets/remove", secretRequest{Name: name}, &struct{}{})
}
