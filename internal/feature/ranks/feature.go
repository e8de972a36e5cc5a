package ranks

import (
	"context"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/ranks/ranknet"
	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
	"github.com/meshnode/meshnode/protocol"
)

// Feature creates a Service, and returns its feature. Of cfg, it needs only Access, Dir and NoSocket. It also returns
// why ranks cannot have a private network, or nil.
func Feature(n *core.Node, host *commands.Host, cfg Config) (f core.Feature, noNetwork error) {
	networks := ranknet.New(n.Cluster, n.Group)
	cfg.Join = func(ctx context.Context, cfg ranknet.Config) (Network, error) { return networks.Join(ctx, cfg) }
	cfg.Seats = n.Engine
	cfg.Run = n.Runner.Run
	cfg.Borrow = n.Checkpoints.Borrow
	cfg.Logger = n.Config.Logger
	s := New(cfg)
	s.Listen(n.Cluster, n.Group)

	f = core.Feature{Hook: s.hook, Attempts: s.Attempts}
	if !host.IsAllowed() {
		return f, nil
	}
	f.Offer.Labels = []string{protocol.LabelRanks}
	if err := netns.Probe(host.Tenants.Confines()); err != nil {
		return f, err
	}
	f.Offer.Labels = append(f.Offer.Labels, protocol.LabelRankNetwork)
	return f, nil
}

// hook is the task.Hook that leads the scripts with ranks. No later hook sees such a script.
func (s *Service) hook(ctx context.Context, w task.Work, next task.RunFunc) (task.Output, error) {
	joinsReports := len(w.Manifest.Stages[w.Task.Stage].Steps) == 0
	if w.Manifest.Ranks.Nodes == 0 || joinsReports {
		return next(ctx, w)
	}
	return s.Lead(ctx, w)
}
