package localapi

import (
	"context"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/lease"
	"github.com/meshnode/meshnode/node"
)

// lessor is a node that grants leases to mounts. A Server offers the lease routes only for one.
type lessor interface {
	Leases() *lease.Service
}

var _ lessor = (*node.Node)(nil)

type lockReply struct {
	OK bool `json:"ok"`
}

func (s *Server) leaseRoutes(mux *http.ServeMux) {
	n, ok := s.node.(lessor)
	if !ok {
		return
	}
	mux.HandleFunc("POST /v1/fs/lock", withBody(func(w http.ResponseWriter, r *http.Request, q api.LockRequest) {
		ok, err := n.Leases().Lock(r.Context(), q)
		reply(w, r, lockReply{ok}, err)
	}))
	mux.HandleFunc("POST /v1/fs/retain", withBody(func(w http.ResponseWriter, r *http.Request, q api.Retention) {
		reply(w, r, struct{}{}, n.Leases().Retain(r.Context(), q))
	}))
}

// Leases calls the node's lease service. Its methods are those of lease.Service.
type Leases struct{ c *Client }

// Leases returns the node's lease service.
func (c *Client) Leases() *Leases { return &Leases{c} }

// Lock performs one operation on the lock of a path.
func (l *Leases) Lock(ctx context.Context, q api.LockRequest) (bool, error) {
	var out lockReply
	err := l.c.call(ctx, http.MethodPost, "/v1/fs/lock", q, &out)
	return out.OK, err
}

// Retain keeps content from being collected.
func (l *Leases) Retain(ctx context.Context, q api.Retention) error {
	return l.c.call(ctx, http.MethodPost, "/v1/fs/retain", q, &struct{}{})
}
