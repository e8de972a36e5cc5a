package localapi

import (
	"context"
	"net/http"
	"time"
)

// Pauser gives a node's machine back to its owner.
type Pauser interface {
	Pause(ctx context.Context, d time.Duration) error
	Resume(ctx context.Context) error
}

type pauseRequest struct {
	For time.Duration `json:"for,omitempty"`
}

func (s *Server) pause(w http.ResponseWriter, r *http.Request, q pauseRequest) {
	reply(w, r, struct{}{}, s.node.Pause(r.Context(), q.For))
}

func (s *Server) resume(w http.ResponseWriter, r *http.Request) {
	reply(w, r, struct{}{}, s.node.Resume(r.Context()))
}

// Pause makes the node give up its work for d, or until Resume if d is 0.
func (c *Client) Pause(ctx context.Context, d time.Duration) error {
	return c.quickCall(ctx, http.MethodPost, "/v1/pause", pauseRequest{d}, &struct{}{})
}

// Resume ends a Pause.
func (c *Client) Resume(ctx context.Context) error {
	return c.quickCall(ctx, http.MethodPost, "/v1/resume", struct{}{}, &struct{}{})
}
