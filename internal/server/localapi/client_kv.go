package localapi

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// KV is a client for the key-value store of the node's region. Its methods mirror node.KV.
type KV struct{ c *Client }

// KV returns a client for the key-value store.
func (c *Client) KV() *KV { return &KV{c} }

// Get returns the value of key, or api.ErrNoKey.
func (kv *KV) Get(ctx context.Context, key string) (api.Value, error) {
	return route.GetValue.Call(ctx, kv.c, route.Key{Key: key})
}

// Put sets the value of key.
func (kv *KV) Put(ctx context.Context, key string, value []byte) (api.Value, error) {
	return route.PutValue.Call(ctx, kv.c, route.Key{Key: key, Value: value})
}

// Delete removes key.
func (kv *KV) Delete(ctx context.Context, key string) error {
	return route.DeleteValue.Call(ctx, kv.c, route.Key{Key: key})
}

// CompareAndSwap sets key to value if its current value is old. Nil means absent. On a mismatch it
// returns the current value and api.ErrChanged.
func (kv *KV) CompareAndSwap(ctx context.Context, key string, old, value []byte) (api.Value, error) {
	q := route.Key{Key: key, Old: old, Value: value, Absent: old == nil, Delete: value == nil}
	got, err := route.SwapValue.Call(ctx, kv.c, q)
	if err == nil && !got.Swapped {
		err = api.ErrChanged
	}
	return got.Value, err
}

// List returns the values of all keys with the given prefix.
func (kv *KV) List(ctx context.Context, prefix string) ([]api.Value, error) {
	return route.ListValues.Call(ctx, kv.c, route.Key{Key: prefix})
}

// Watch calls each with the values of all keys with the given prefix, and then with every change,
// until ctx is done or each returns an error.
func (kv *KV) Watch(ctx context.Context, prefix string, each func(api.Value) error) error {
	_, err := route.WatchValues.Call(ctx, kv.c, route.Key{Key: prefix}, each)
	return err
}
