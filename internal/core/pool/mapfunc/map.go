// Package mapfunc applies a typed Go function to the items of a slice, on many nodes.
//
// [Adapt] makes a function that nodes can register, and [Map] calls it. A map uses a call session,
// which is fast. It falls back to a job for a function that answers no calls, for items or values
// that do not fit in a call, and to retry a failed item on other nodes. Items and values are encoded
// as JSON, so a type can define its own encoding. Map is safe for concurrent use.
package mapfunc

import (
	"context"
	"errors"
	"log/slog"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/protocol"
)

// Mesh is what a map needs from a node. Every field is required.
type Mesh struct {
	Resolve func(name string) (string, error)
	Open    func(context.Context, api.CallSpec, calls.Listener) (*calls.Session, error)
	Submit  func(context.Context, api.JobSpec, api.Progress) (protocol.CID, error)
	Jobs    *client.Client
	Group   *lifetime.Group
	Scratch string // a folder for temporary files
	Logger  *slog.Logger
}

// Map implements node.MapWith.
func Map[In, Out any](ctx context.Context, m *Mesh, name string, items []In, o api.MapOptions) ([]Out, error) {
	if len(items) == 0 {
		_, err := m.Resolve(name)
		return []Out{}, err
	}
	reported, report := 0, o.Progress
	o.Progress = func(done, total int) { // never goes back, even after a fallback
		if done > reported && report != nil {
			report(done, total)
		}
		reported = max(reported, done)
	}
	values, err := mapByCalls[In, Out](ctx, m, name, items, o)
	if errors.Is(err, errNeedsJob) {
		return mapByJob[In, Out](ctx, m, name, items, o)
	}
	return values, err
}
