package localapi

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// tenantTreeRoutes opens the shared tree to confined commands, with the rights of their submitter.
// It leaves out put and get, which take paths on this machine.
func (s *Server) tenantTreeRoutes(mux *http.ServeMux, t tenant.Tenant) {
	tree := http.NewServeMux()
	s.treeRoutes(tree)
	for _, route := range []string{"POST /v1/fs/stat", "POST /v1/fs/list", "POST /v1/fs/read"} {
		mux.Handle(route, s.unlessRemoved(t, tree))
	}
	for _, route := range []string{
		"POST /v1/fs/write", "POST /v1/fs/mkdir", "POST /v1/fs/set", "POST /v1/fs/remove", "POST /v1/fs/copy", "POST /v1/fs/rename",
	} {
		mux.Handle(route, s.requireRole(t, protocol.SpaceFiles.Writer(), tree))
	}
	if n, ok := s.node.(lessor); ok {
		mux.Handle("POST /v1/fs/retain", s.unlessRemoved(t, withBody(func(w http.ResponseWriter, r *http.Request, q api.Retention) {
			// A tenant must not release what the owner or another tenant retains.
			sum := sha256.Sum256([]byte(t.Name + "/" + q.Holder))
			q.Holder = hex.EncodeToString(sum[:16])
			reply(w, r, struct{}{}, n.Leases().Retain(r.Context(), q))
		})))
	}
}

// unlessRemoved refuses requests once the tenant's submitter has been removed from the mesh.
func (s *Server) unlessRemoved(t tenant.Tenant, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if slices.ContainsFunc(s.node.Admitted(), func(a node.Admission) bool { return a.Removed != nil && t == tenant.Of(a.ID, t.Network) }) {
			fail(w, r, fmt.Errorf("%w: its submitter was removed from the mesh", ErrSandboxed))
			return
		}
		next.ServeHTTP(w, r)
	})
}
