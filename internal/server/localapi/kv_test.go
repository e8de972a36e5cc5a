package localapi

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/api"
)

// TestInvalidKeysAreRejected checks that keys that JSON would alter are never sent. The client has no
// connection, so a request would panic.
func TestInvalidKeysAreRejected(t *testing.T) {
	kv, key := &KV{}, "caf\xe9"
	_, get := kv.Get(t.Context(), key)
	_, put := kv.Put(t.Context(), key, nil)
	_, swap := kv.CompareAndSwap(t.Context(), key, nil, nil)
	_, list := kv.List(t.Context(), key)
	for i, err := range []error{get, put, swap, list, kv.Delete(t.Context(), key), kv.Watch(t.Context(), key, nil)} {
		if !errors.Is(err, api.ErrInput) {
			t.Errorf("operation %d returned %v, want ErrInput", i, err)
		}
	}
}
