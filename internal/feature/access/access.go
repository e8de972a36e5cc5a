// Package access is the feature with which members enter running scripts, and reach their ports. It also lets a node
// check the replicas of services.
package access

import (
	"context"
	"errors"
	"net"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/caller"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/scriptrun"
	"github.com/meshnode/meshnode/protocol"
)

// Service has both ends of the way into scripts.
type Service struct {
	Server  *sshserver.Server
	Finder  *locate.Finder
	Callers *caller.Set // nil until Feature has connected the service

	node *core.Node
}

// New returns a Service that can only find jobs. If closed is set, no member can enter the scripts on this node.
func New(n *core.Node, closed bool) *Service {
	finder := &locate.Finder{Checker: n.Delegations, Store: n.Store, Batch: n.Batch, Members: n.Mesh.Admitted, Polls: &locate.Polls{}}
	server := sshserver.NewServer(func(id peer.ID) bool { return id == n.Mesh.ID() || n.Mesh.IsMember(id) }, n.Cluster)
	server.Closed = closed
	server.Delegations = finder
	return &Service{Server: server, Finder: finder, node: n}
}

// Feature connects the service to the mesh, and returns its feature.
func (s *Service) Feature(host *commands.Host) core.Feature {
	n := s.node
	s.Finder.Endpoint = pipes.Listen(n.Cluster, n.Group, sshserver.Protocol, s.serve)
	rpc.Handle(n.Wire, sshserver.Call, s.Server.Describe)
	s.Callers = caller.NewSet(s.Finder, n.Group)
	replicas := n.Engine.ReplicaHost()
	replicas.Connections = s.Server.Forwards
	replicas.Sent = s.Server.Sent

	f := core.Feature{Hook: s.hook, Ports: s.Server.Ports, Close: s.close}
	if !host.IsAllowed() || s.Server.Closed {
		return f
	}
	if err := command.ProbePorts(host.Tenants.Confines()); err != nil {
		n.Config.Logger.Warn("this node takes no jobs with a port or a shell", "error", err)
		return f
	}
	f.Offer.Labels = []string{protocol.LabelAccess}
	return f
}

func (s *Service) serve(stream pipes.Stream) {
	if leave, ok := s.node.Group.Enter(); ok { // otherwise the endpoint aborts the stream
		defer leave()
		s.Server.Serve(s.node.Group.Context(), stream)
	}
}

func (s *Service) close() error {
	s.Callers.Close()
	return nil
}

// hook is the task.Hook that opens the way into each script.
func (s *Service) hook(ctx context.Context, w task.Work, next task.RunFunc) (task.Output, error) {
	if !w.Manifest.Traits().Scripts {
		return next(ctx, w)
	}
	cfg := s.Server.Attach(w.Job, w.Manifest, w.Task)
	if replica := s.node.Engine.ReplicaHost().Find(w.Job, w.Task); replica != nil && cfg != nil {
		cfg = withChecks(cfg, replica, w.Note)
	}
	return next(scriptrun.WithAccess(ctx, cfg), w)
}

// withChecks extends the way into a replica, so that its checks begin when it starts.
func withChecks(cfg *attach.Config, replica *service.Run, note func(text string)) *attach.Config {
	extended := *cfg
	extended.Offer = func(t *attach.Task) {
		cfg.Offer(t) // first, so that a ready replica can be entered
		dial := func(ctx context.Context) (net.Conn, error) {
			conn, err := t.Connect(ctx, cfg.Port)
			if errors.Is(err, attach.ErrNotListening) {
				return nil, cause.Mark(err, service.ErrNotListening)
			}
			return conn, err
		}
		replica.Started(dial, note)
	}
	return &extended
}
