package dataset

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/feature/commands/shipped"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// warned holds the IDs of the nodes that a warning has named, so that a loop of jobs names each once.
var warned sync.Map

func isNew(id peer.ID) bool {
	_, known := warned.LoadOrStore(id, true)
	return !known
}

// warnOfPlatforms warns of the nodes that allow commands but cannot run this executable.
func (m *Mesh) warnOfPlatforms(ctx context.Context) {
	peers, _ := m.peers(ctx) // the job does not depend on the warning
	if others := otherPlatforms(peers); len(others) > 0 {
		slog.Warn("nodes of other platforms are left out, because this program is built for "+platform, "nodes", strings.Join(others, ", "))
	}
}

// otherPlatforms describes the nodes for warnOfPlatforms that no warning has named yet.
func otherPlatforms(peers []node.Peer) (others []string) {
	for _, p := range peers {
		theirs := strings.NewReplacer("os=", "", "arch=", "").Replace(strings.Join(p.Platform, "/"))
		runsCommands := p.Live() && slices.Contains(p.Kinds, protocol.Exec)
		differs := theirs != "" && theirs != platform
		if runsCommands && differs && isNew(p.ID) {
			others = append(others, fmt.Sprintf("%s (%s)", p.Name, theirs))
		}
	}
	return others
}

// warnOfFailedStarts warns of the nodes on which the executable of a finished job did not start.
// It ignores errors, because the result does not depend on the warning.
func (m *Mesh) warnOfFailedStarts(ctx context.Context, job protocol.CID) {
	explanation, _ := m.explain(ctx, job)
	if !slices.ContainsFunc(explanation.Workers, func(w node.WorkerShare) bool {
		_, named := warned.Load(w.Peer)
		return w.Failed > 0 && !named
	}) {
		return // the logs, which are expensive to fetch, have nothing new
	}
	peers, _ := m.peers(ctx)
	_ = m.jobs.Logs(ctx, job, func(e node.LogEntry) error {
		if why, is := shipped.WhyUnavailable(e); is && isNew(e.Worker) {
			name := e.Worker.String()
			if i := slices.IndexFunc(peers, func(p node.Peer) bool { return p.ID == e.Worker }); i >= 0 {
				name = peers[i].Name
			}
			slog.Warn("a node was left out, because this program cannot start there", "node", name, "reason", why)
		}
		return nil
	})
}
