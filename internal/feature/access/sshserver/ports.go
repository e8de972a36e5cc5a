package sshserver

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/rights"
)

const (
	// portsTimeout limits the wait for the ports of all scripts. One that answers later keeps its earlier ports.
	portsTimeout = 500 * time.Millisecond
	// MaxPortsPerScript limits the ports that are listed for a script, besides its job's.
	MaxPortsPerScript = 8
	// firstEphemeralPort is where Linux starts the ports that it assigns. Libraries open many for their own use.
	firstEphemeralPort = 32768
)

// Ports lists the ports of this node's scripts for a member, without their Node. Every member may see a job's own
// port, as in its status, but only those that may connect to the other ports see them.
func (s *Server) Ports(ctx context.Context, member peer.ID) []api.Port {
	var tasks []Request
	var runs []*run
	s.mu.Lock()
	s.dropEnded()
	for q, r := range s.runs {
		if q.Rank == 0 { // a forward leads to no other
			tasks = append(tasks, q)
			runs = append(runs, r)
		}
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, portsTimeout)
	defer cancel()
	lists := make([][]api.Port, len(runs))
	fanout.Each(len(runs), runs, func(i int, r *run) {
		lists[i] = describePorts(tasks[i], r.manifest.Access.Port, r.listening(ctx), rights.Of(s.owners, r.manifest, member))
	})
	return slices.Concat(lists...)
}

// listening returns the ports on which the script listens, or last did.
func (r *run) listening(ctx context.Context) []int {
	ports, err := r.Ports(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.ports = ports
	}
	return r.ports
}

// describePorts returns the ports of a script that a member with a right may see.
func describePorts(q Request, declared int, listening []int, right rights.Right) []api.Port {
	var own, others []api.Port
	if declared != 0 {
		own = []api.Port{{
			Job: q.Job, Task: q.Task.String(), Port: declared, Declared: true,
			Listening: slices.Contains(listening, declared), Allowed: right >= rights.Port,
		}}
	}
	if right < rights.Shell {
		return own
	}
	for _, port := range listening {
		if port != declared && port < firstEphemeralPort && len(others) < MaxPortsPerScript {
			others = append(others, api.Port{Job: q.Job, Task: q.Task.String(), Port: port, Listening: true, Allowed: true})
		}
	}
	return append(own, others...)
}
