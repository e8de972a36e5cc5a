package localapi

import (
	"context"
	"io"
	"net/http"
)

// clearedReply is the response to DELETE /v1/cache.
type clearedReply struct {
	Removed int `json:"removed"`
}

func (s *Server) cacheRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/cache/{key}", func(w http.ResponseWriter, r *http.Request) {
		raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
			return false, s.kv.Cache().Get(ctx, r.URL.Query().Get("function"), r.PathValue("key"), out)
		})
	})
	mux.HandleFunc("PUT /v1/cache/{key}", func(w http.ResponseWriter, r *http.Request) {
		err := s.kv.Cache().Put(r.Context(), r.URL.Query().Get("function"), r.PathValue("key"), r.Body, r.ContentLength)
		reply(w, r, struct{}{}, err)
	})
	mux.HandleFunc("DELETE /v1/cache", func(w http.ResponseWriter, r *http.Request) {
		removed, err := s.kv.Cache().Clear(r.Context(), r.URL.Query().Get("function"))
		reply(w, r, clearedReply{removed}, err)
	})
}
