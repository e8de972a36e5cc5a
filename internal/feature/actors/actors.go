// Package actors finds the durable actors whose state is unavailable. Such an actor's job keeps running,
// so nothing else shows that its calls wait.
//
// The Python package names an actor's key and job after the actor. All methods are safe for concurrent use.
package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/protocol"
)

// The prefixes of the key that holds the ID of an actor's register, and of the name of its job.
const (
	KeyPrefix = "actors/"
	jobPrefix = "actor "
)

const (
	// maxWait bounds a check. An actor that has no verdict by then is not reported.
	maxWait = 2 * time.Second
	// maxParallel bounds the actors that are checked at once.
	maxParallel = 32
)

// Keys lists the region's keys in order.
type Keys interface {
	List(ctx context.Context, prefix string) ([]*protocol.Entry, error)
}

// Registers checks whether a register can serve.
type Registers interface {
	Probe(ctx context.Context, id string) error
	Replicas(ctx context.Context, id string) ([]peer.ID, error)
}

// Monitor checks the durable actors of this node's region.
type Monitor struct {
	Keys      Keys
	Registers Registers
}

// Outage describes an actor that lacks a majority of its replicas.
type Outage struct {
	Name     string
	Replicas int
	Silent   []peer.ID // the replicas that do not respond
}

// Reason says why the actor's calls wait.
func (o Outage) Reason() string {
	return fmt.Sprintf("its state is unavailable: %d of %d replicas respond", o.Replicas-len(o.Silent), o.Replicas)
}

// Unavailable returns the outages of all actors, sorted by name, and whether each has a verdict.
func (m *Monitor) Unavailable(ctx context.Context) (outages []Outage, complete bool) {
	return m.check(ctx, func(string) bool { return true })
}

// Annotate marks the jobs of unavailable actors as waiting. It sends nothing if no job is an actor's.
func (m *Monitor) Annotate(ctx context.Context, jobs []api.JobStatus) {
	byActor := map[string]*api.JobStatus{}
	for i, job := range jobs {
		if name, isActor := strings.CutPrefix(job.Name, jobPrefix); isActor && !job.State.Ended() {
			byActor[name] = &jobs[i]
		}
	}
	if len(byActor) == 0 {
		return
	}
	outages, _ := m.check(ctx, func(name string) bool { return byActor[name] != nil })
	for _, outage := range outages {
		byActor[outage.Name].Waiting = outage.Reason()
	}
}

// Needing returns the sorted names of the actors that would lack a majority of their replicas without the nodes
// that mayLeave reports. It leaves out those that lack one already.
func (m *Monitor) Needing(ctx context.Context, mayLeave func(peer.ID) bool) []string {
	names, _ := visit(ctx, m.Keys, func(ctx context.Context, name, register string) string {
		replicas, err := m.Registers.Replicas(ctx, register)
		staying := slices.DeleteFunc(slices.Clone(replicas), mayLeave)
		if err != nil || 2*len(staying) > len(replicas) {
			return ""
		}
		return name
	})
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func (m *Monitor) check(ctx context.Context, wanted func(name string) bool) (outages []Outage, complete bool) {
	outages, complete = visit(ctx, m.Keys, func(ctx context.Context, name, register string) Outage {
		if !wanted(name) {
			return Outage{}
		}
		err := m.Registers.Probe(ctx, register)
		if lack, ok := errors.AsType[*consensus.NoMajorityError](err); ok && ctx.Err() == nil {
			return Outage{Name: name, Replicas: lack.Replicas, Silent: lack.Silent}
		}
		return Outage{}
	})
	return slices.DeleteFunc(outages, func(o Outage) bool { return o.Replicas == 0 }), complete
}

// visit calls f concurrently for each actor, and returns the results in the order of their names. Complete is
// false if too many members were silent.
func visit[T any](ctx context.Context, keys Keys, f func(ctx context.Context, name, register string) T) (results []T, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	entries, err := keys.List(ctx, KeyPrefix)
	if err != nil {
		return nil, false
	}

	results = make([]T, len(entries))
	fanout.Each(maxParallel, entries, func(i int, e *protocol.Entry) {
		results[i] = f(ctx, strings.TrimPrefix(e.Key, KeyPrefix), string(e.Value))
	})
	return results, ctx.Err() == nil
}
