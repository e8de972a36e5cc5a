// Package mapfunc applies a typed Go function to items on many nodes.
//
// [Adapt] makes a function that nodes can register. A [Sender] calls it through a session, for pools and for [Map].
// Package value encodes the items and the values.
//
// A map has one behavior: each item gets its attempts, side by side with the others and on different nodes, and an item
// that has its value is not called again. Only if a function cannot answer calls do the remaining items become a job.
// Map is safe for concurrent use.
package mapfunc

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

// DefaultTries is how often a failing item is called, unless its caller says otherwise.
const DefaultTries = 3

// Mesh is what a map needs from a node. Every field is required.
type Mesh struct {
	Resolve        func(name string) (string, error)
	Open           func(context.Context, api.CallSpec, calls.Listener) (*calls.Session, error)
	RemoteSlots    func() int // that a session may borrow
	CheckAncestors func(ctx context.Context, name string, reserve protocol.Require) error
	Submit         func(context.Context, api.JobSpec, api.Progress) (protocol.CID, error)
	Jobs           *client.Client
	Group          *lifetime.Group
	Scratch        string // a folder for temporary files
	Logger         *slog.Logger
}

// Options configure a map.
type Options struct {
	api.MapOptions
	Format  value.Format
	Tries   int // at least 1
	Require protocol.Require
}

// Released returns the options of node.MapWith.
func Released(o api.MapOptions) Options {
	if o.Partial {
		return Options{MapOptions: o, Format: value.OfMap, Tries: 1}
	}
	return Options{MapOptions: o, Format: value.OfMap, Tries: DefaultTries}
}

// Map implements node.MapWith.
func Map[In, Out any](ctx context.Context, mesh *Mesh, name string, items []In, o Options) ([]Out, error) {
	if len(items) == 0 {
		_, err := mesh.Resolve(name)
		return []Out{}, err
	}
	if err := mesh.CheckAncestors(ctx, name, o.Require); err != nil {
		return nil, err
	}

	m := &mapping[In, Out]{mesh: mesh, name: name, o: o, items: items, values: make([]Out, len(items)), ended: make([]bool, len(items))}
	err := m.byCalls(ctx)
	if errors.Is(err, errRefused) {
		err = m.byJob(ctx)
	}
	switch {
	case err != nil:
		return nil, err
	case len(m.failed) > 0:
		slices.SortFunc(m.failed, byIndex)
		return m.values, m.failed
	}
	return m.values, nil
}

// mapping is the state of one map. Only the goroutine of Map changes it.
type mapping[In, Out any] struct {
	mesh  *Mesh
	name  string
	o     Options
	items []In

	values   []Out
	ended    []bool // by item: it has its value, or is in failed
	done     int    // the number of items that have ended
	failed   api.ItemErrors
	reported int
}

func (m *mapping[In, Out]) set(index int, v Out) {
	m.values[index] = v
	m.ended[index] = true
	m.done++
}

// fail records the last failure of an item. It returns that failure if it ends the map.
func (m *mapping[In, Out]) fail(e *api.ItemError) error {
	if !m.o.Partial {
		return e
	}
	var none Out
	m.set(e.Index, none)
	m.failed = append(m.failed, e)
	return nil
}

// report passes on the number of items that are done, if it has grown.
func (m *mapping[In, Out]) report(done int) {
	if done > m.reported && m.o.Progress != nil {
		m.o.Progress(done, len(m.items))
	}
	m.reported = max(m.reported, done)
}
