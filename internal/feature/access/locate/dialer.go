package locate

import (
	"context"
	"errors"
	"net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/services/balance"
)

// Dialer connects to the ports of scripts. The connections to one task share an SSH connection. A Dialer
// is safe for concurrent use.
type Dialer struct {
	finder   *Finder
	pool     *sshclient.Pool
	services *balance.Pool
}

// NewDialer returns a Dialer, which must be closed.
func NewDialer(f *Finder, services *balance.Pool) *Dialer {
	return &Dialer{finder: f, pool: sshclient.NewPool(f.Open), services: services}
}

// Dial waits until a script listens on a port, or on the job's port if that is 0. The connection outlives ctx.
// One to a whole service is balanced over its replicas.
func (d *Dialer) Dial(ctx context.Context, ref api.TaskRef, port int) (net.Conn, error) {
	job, err := d.finder.Resolve(ctx, ref.Job)
	if err != nil {
		return nil, err
	}
	if ref.Task == "" && d.services.Has(job) {
		return d.services.Dial(ctx, job, port)
	}
	channel, err := d.pool.Dial(ctx, api.TaskRef{Job: job.String(), Task: ref.Task, Rank: ref.Rank}, port)
	if errors.Is(err, errWholeService) {
		return d.services.Dial(ctx, job, port)
	}
	if err != nil {
		return nil, err
	}
	return sshclient.WithDeadlines(channel), nil
}

// IsIdle reports whether the Dialer has no connections.
func (d *Dialer) IsIdle() bool { return d.pool.IsEmpty() && d.services.IsEmpty() }

// Close ends all connections.
func (d *Dialer) Close() { d.pool.Close() }
