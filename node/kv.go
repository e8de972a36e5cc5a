package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/register"
)

// Value is a key with its value. See [api.Value].
type Value = api.Value

// KV is the key-value store of a node's region. Keys have 1 to protocol.MaxEntryKey bytes, and
// values up to protocol.MaxEntryValue. Up to five of the region's nodes, its voters, each store every key.
//
// The operations on one key are linearizable, whatever fails: a Get sees every Put that finished
// before it began, and of two CompareAndSwap calls from one value at most one succeeds. There are no
// transactions across keys. In return, keys need a majority of the voters, so an offline laptop or the
// smaller side of a partition cannot use them. See docs/reference/keys.md.
//
// Any method may fail with ErrUnreachable, in which case nothing was written. Methods that write
// may fail with ErrMaybe, in which case the write may or may not take effect.
type KV struct{ n *Node }

// KV returns the key-value store.
func (n *Node) KV() *KV { return &KV{n} }

// Registers returns the service for large values that each have replicas of their own.
func (n *Node) Registers() *register.Service { return n.core.Registers }

// Get returns the value of a key. It fails with ErrNoKey, ErrInput and ErrUnreachable.
func (kv *KV) Get(ctx context.Context, key string) (Value, error) {
	return kv.n.core.KV.Get(ctx, key)
}

// Put sets the value of a key unconditionally. It fails with ErrInput, ErrUnreachable and ErrMaybe.
func (kv *KV) Put(ctx context.Context, key string, value []byte) (Value, error) {
	return kv.n.core.KV.Put(ctx, key, value)
}

// Delete deletes a key. A missing key is not an error. Delete fails as Put does.
func (kv *KV) Delete(ctx context.Context, key string) error {
	return kv.n.core.KV.Delete(ctx, key)
}

// CompareAndSwap sets a key to value if its current value is old. A nil old means that the key must
// not exist, and a nil value deletes it. On a mismatch, CompareAndSwap returns the current value
// and ErrChanged. It also fails as Put does.
func (kv *KV) CompareAndSwap(ctx context.Context, key string, old, value []byte) (Value, error) {
	return kv.n.core.KV.CompareAndSwap(ctx, key, old, value)
}

// List returns the keys that begin with a prefix, in order. Each value was current at some moment
// during the call, but the list is not a snapshot. List fails with ErrUnreachable.
func (kv *KV) List(ctx context.Context, prefix string) ([]Value, error) {
	return kv.n.core.KV.List(ctx, prefix)
}

// Watch calls each with the keys that begin with a prefix, and then with their changes, until ctx
// is canceled or each fails. It returns that error. The values of one key arrive in the order of
// their writes, but a value that was quickly replaced may be skipped.
func (kv *KV) Watch(ctx context.Context, prefix string, each func(Value) error) error {
	return kv.n.core.KV.Watch(ctx, prefix, each)
}
