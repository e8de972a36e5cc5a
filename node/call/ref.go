package call

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/shared"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

// refFormat prefers CBOR, which is smaller and faster for the arrays that large values mostly are.
var refFormat = value.Format{First: value.CBOR}

// Ref stands for a value that is stored in the mesh. It is small, and can be part of any item or result.
type Ref[T any] struct {
	CID string `json:"ref"`
}

// Put stores a large value, or one that many calls share, on three nodes. It takes the option Keep. Put
// fails with api.ErrInput, and with storage.ErrFull if the mesh has no room.
func Put[T any](ctx context.Context, n Host, v T, options ...Option) (Ref[T], error) {
	s, err := settingsOf(n, forPut, options)
	if err != nil {
		return Ref[T]{}, err
	}
	encoded, err := value.Marshal(refFormat, v)
	if err != nil {
		return Ref[T]{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}

	root, err := core.Of(n).Content.Write(ctx, bytes.NewReader(encoded), cmp.Or(s.keep, durable.RunFor+durable.KeepFor))
	if err != nil {
		return Ref[T]{}, fmt.Errorf("storing a value of %d bytes: %w", len(encoded), err)
	}
	return Ref[T]{CID: root.String()}, nil
}

// Get is GetFrom inside a function, with the node that runs it.
func (r Ref[T]) Get(ctx context.Context) (none T, _ error) {
	n := Node(ctx)
	if n == nil {
		return none, fmt.Errorf("%w: Get needs the context of a running function; elsewhere, use GetFrom", api.ErrInput)
	}
	return r.GetFrom(ctx, n)
}

// GetFrom returns the value. A node fetches and decodes it once for all its callers, so they must not modify it. GetFrom
// fails with api.ErrNotFound if the value has expired, or if all its nodes are offline.
func (r Ref[T]) GetFrom(ctx context.Context, n Host) (none T, _ error) {
	if n == nil {
		return none, errNoHost
	}
	root, err := protocol.ParseCID(r.CID)
	if err != nil {
		return none, fmt.Errorf("%w: %.100q is not a reference from call.Put", api.ErrInput, r.CID)
	}

	c := core.Of(n)
	return shared.Get(ctx, &c.Shared, root, func() (T, int64, error) {
		_ = c.Replicas.FetchDAG(ctx, root) // the store keeps it in case the cache does not; Cat reports what is missing
		var encoded bytes.Buffer
		if err := c.Content.Cat(ctx, root, &encoded); err != nil {
			return none, 0, fmt.Errorf("reading a shared value, which may have expired (see call.Keep): %w", err)
		}
		v, err := value.Unmarshal[T](refFormat, encoded.Bytes())
		return v, int64(encoded.Len()), err
	})
}
