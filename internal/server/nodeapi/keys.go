package nodeapi

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func handleKeys(mux *http.ServeMux, n *node.Node) {
	kv := n.KV()
	route.GetValue.Handle(mux, func(ctx context.Context, q route.Key) (api.Value, error) { return kv.Get(ctx, q.Key) })
	route.PutValue.Handle(mux, func(ctx context.Context, q route.Key) (api.Value, error) { return kv.Put(ctx, q.Key, q.Value) })
	route.DeleteValue.Handle(mux, func(ctx context.Context, q route.Key) error { return kv.Delete(ctx, q.Key) })
	route.SwapValue.Handle(mux, func(ctx context.Context, q route.Key) (route.SwapReply, error) {
		v, err := kv.CompareAndSwap(ctx, q.Key, optional(q.Old, q.Absent), optional(q.Value, q.Delete))
		if errors.Is(err, api.ErrChanged) {
			return route.SwapReply{Value: v}, nil
		}
		return route.SwapReply{Value: v, Swapped: true}, err
	})
	route.ListValues.Handle(mux, func(ctx context.Context, q route.Key) ([]api.Value, error) { return kv.List(ctx, q.Key) })
	route.WatchValues.Handle(mux, func(ctx context.Context, q route.Key, each func(api.Value) error) (route.None, error) {
		return route.None{}, kv.Watch(ctx, q.Key, each)
	})

	route.CreateRegister.Handle(mux, func(ctx context.Context, _ route.None) (route.Register, error) {
		id, err := n.Registers().Create(ctx)
		return route.Register{ID: id}, err
	})

	route.GetCached.Handle(mux, func(ctx context.Context, q route.CacheKey, w io.Writer) error {
		return kv.Cache().Get(ctx, q.Function, q.Key, w)
	})
	route.PutCached.Handle(mux, func(ctx context.Context, q route.CachedResult) error {
		return kv.Cache().Put(ctx, q.Function, q.Key, q.Body, q.Size)
	})
	route.ClearCache.Handle(mux, func(ctx context.Context, q route.Function) (route.ClearedReply, error) {
		removed, err := kv.Cache().Clear(ctx, q.Name)
		return route.ClearedReply{Removed: removed}, err
	})

	secrets := n.Secrets()
	route.Secrets.Handle(mux, localErr(secrets.List))
	route.SetSecret.Handle(mux, func(_ context.Context, q route.Secret) error { return secrets.Set(q.Name, string(q.Value)) })
	route.RemoveSecret.Handle(mux, func(_ context.Context, q route.Secret) error { return secrets.Remove(q.Name) })
}

// optional returns nil if a value is absent, and otherwise the value, which may be empty but not nil.
func optional(value []byte, absent bool) []byte {
	if absent {
		return nil
	}
	return append([]byte{}, value...)
}
