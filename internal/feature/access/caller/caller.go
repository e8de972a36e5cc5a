// Package caller decides on whose behalf a node connects to scripts and services: its owner's, or that of a job
// whose task has asked. Callers share no connection and no balancer, so none can use another's rights.
//
// Its types are safe for concurrent use.
package caller

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/internal/feature/services/balance"
	"github.com/meshnode/meshnode/internal/feature/services/watch"
	"github.com/meshnode/meshnode/protocol"
)

// Caller finds and dials scripts and services with the rights of one user.
type Caller struct {
	Finder *locate.Finder
	Dialer *locate.Dialer
}

func newCaller(f *locate.Finder, group *lifetime.Group) *Caller {
	c := &Caller{Finder: f}
	c.Dialer = locate.NewDialer(f, balance.NewPool(group, c.Watch))
	return c
}

// Watch is like watch.Watcher.Open.
func (c *Caller) Watch(ctx context.Context, job string) (balance.Service, error) {
	watcher := &watch.Watcher{Finder: c.Finder}
	w, err := watcher.Open(ctx, job)
	return watchedService{w}, err
}

// watchedService implements balance.Service.
type watchedService struct{ *watch.Watch }

func (s watchedService) Dial(ctx context.Context, r api.Replica) (balance.Conn, error) {
	return s.Watch.Dial(ctx, r)
}

type jobKey struct{}

// NewContext marks the requests that are made with the result as those of a job's task. That is only a claim.
func NewContext(ctx context.Context, job protocol.CID) context.Context {
	return context.WithValue(ctx, jobKey{}, job)
}
