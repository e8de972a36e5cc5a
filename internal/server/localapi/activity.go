package localapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Monitor reports what the web page and meshnode top show besides nodes and jobs.
type Monitor interface {
	Activity(ctx context.Context) node.Activity
	Failures(ctx context.Context, job protocol.CID) ([]node.CommandFailure, error)
}

func (s *Server) monitorRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/activity", s.activity)
	mux.HandleFunc("GET /v1/jobs/{cid}/failures", withCID(s.failures))
}

func (s *Server) activity(w http.ResponseWriter, r *http.Request) {
	reply(w, r, s.node.Activity(r.Context()), nil)
}

func (s *Server) failures(w http.ResponseWriter, r *http.Request, job protocol.CID) {
	failures, err := s.node.Failures(r.Context(), job)
	reply(w, r, failures, err)
}

// Activity returns the pools of the node's region and the load of its machines. A node of an
// earlier release reports none.
func (c *Client) Activity(ctx context.Context) (node.Activity, error) {
	all := node.Activity{Pools: []node.Pool{}, Usage: []node.Usage{}}
	err := c.quickCall(ctx, http.MethodGet, "/v1/activity", nil, &all)
	if errors.Is(err, ErrOldNode) {
		return all, nil
	}
	return all, err
}

// Failures describes the first failed shell commands of a job.
func (c *Client) Failures(ctx context.Context, job protocol.CID) ([]node.CommandFailure, error) {
	var failures []node.CommandFailure
	err := c.call(ctx, http.MethodGet, "/v1/jobs/"+job.String()+"/failures", nil, &failures)
	return failures, err
}
