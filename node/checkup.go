package node

import (
	"context"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/nat"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Finding is the result of one health check: its name, its severity, what was found, and the remedy.
// See [api.Finding].
type Finding = api.Finding

// Level is the severity of a finding. See [api.Level].
type Level = api.Level

// The levels of findings.
const (
	LevelOK   = checkup.OK
	LevelWarn = checkup.Warn // the node works, but not as it should
	LevelBad  = checkup.Bad  // something does not work
)

// checkupWait bounds the queries to other members. A check that lacks responses by then says so.
const checkupWait = 2 * time.Second

// Checkup checks the health of this node and its connections. It takes up to a few seconds, because
// it queries other members and tries the GPU driver; ctx can cut that short.
func (n *Node) Checkup(ctx context.Context) []Finding {
	cgroups, noCgroups := cgroup.Delegated()
	layers, noLayers := sandbox.Probe()
	f := checkup.Facts{
		Self: n.ID(), Version: n.core.Config.Version, Exec: n.cfg.AllowExec, Guards: subprocess.SystemGuards(),
		GPUs: n.cfg.GPUs, GPUError: n.cfg.GPUError,
		Sandbox:   n.features.tenants.Describe(),
		NoMounts:  n.features.noMounts,
		NoImages:  n.features.noImages,
		Resources: checkup.Resources{Slots: n.core.Config.Slots, Cores: runtime.NumCPU(), Promised: n.core.Config.Memory, Memory: machine.Memory(), Group: cgroup.OwnLimits()},

		NoRankNetwork: n.features.noRankNetwork,
		Cgroups:       cgroups,
		NoCgroups:     noCgroups,
		Layers:        layers,
		NoLayers:      noLayers,
	}
	incomplete := n.askMembers(ctx, &f)
	if n.features.tenants.Confines() && len(f.GPUs) > 0 {
		confined := n.features.tenants.Guard(n.features.commands.Residents.Run, tenant.Tenant{Name: n.ID().String(), Sealed: true})
		f.Driver = n.driverTrial.Findings(ctx, confined, f.GPUs[0], n.core.Pause.State() != nil)
	}
	f.Future.Names, f.Future.Ahead = n.core.Entries.Future()

	f.Now = time.Now()
	f.Mesh = n.core.Mesh.Health()
	f.Refused = n.core.Refused.All()
	f.Reach = checkup.ReachUnknown
	switch n.core.Mesh.Reachability().State {
	case nat.ReachPublic:
		f.Reach = checkup.ReachPublic
	case nat.ReachPrivate:
		f.Reach = checkup.ReachPrivate
	}
	f.Pause = n.core.Pause.State()
	f.Peers = n.Peers()
	f.Ownership = n.core.Mesh.People().Ownership(n.ID())
	f.Store = checkup.InspectStore(n.cfg.Dir)
	f.Store.Blocks, f.Store.Bytes = n.core.Store.Stats()
	f.Store.Full = n.core.Store.Room()

	findings := incomplete.Mark(f.Findings())
	if n.features.events == nil {
		return findings
	}
	return append(findings, n.features.events.Findings()...)
}

// askMembers adds the facts that other members know, and returns the checks that lack their answers.
func (n *Node) askMembers(ctx context.Context, f *checkup.Facts) checkup.Incomplete {
	ctx, cancel := context.WithTimeout(ctx, checkupWait)
	defer cancel()
	var wg sync.WaitGroup
	var stalled []protocol.JobState
	var allJobs, allActors, allCopies bool
	others := n.core.Cluster.Sources(nil)
	wg.Go(func() { stalled, allJobs = n.core.Jobs.Stalled(ctx) })
	wg.Go(func() { f.Actors, allActors = n.features.actors.Unavailable(ctx) })
	wg.Go(func() { f.Short, allCopies = n.core.Short(ctx) })
	wg.Go(func() { f.SharedDisks = n.core.Cluster.SharedDisks(ctx) })
	wg.Go(func() { f.Voters = n.core.Keys.Examine(ctx) })
	wg.Go(func() { f.Exposure = n.Exposure(ctx) })
	if len(n.core.Cluster.Marks().Portables()) > 0 {
		wg.Go(func() { f.PortableActors = n.features.actors.Needing(ctx, n.core.Cluster.Portable) })
	}
	f.Clocks = n.core.Engine.SampleClocks(ctx, others)
	wg.Wait()

	f.AddJobs(stalled)
	noClocks := len(others) > 0 && len(f.Clocks) == 0
	return checkup.Incomplete{"jobs": !allJobs, "actors": !allActors, "copies": !allCopies, "clock": noClocks}
}

// CheckupDir checks the directory of a node that is not responding: why it may fail to start, and
// whether the members that it remembers are reachable. It takes up to about ten seconds.
func CheckupDir(ctx context.Context, dir string) []Finding {
	return checkup.Offline(ctx, checkup.Home{Dir: dir, Mesh: filepath.Join(dir, core.MeshDir), Store: filepath.Join(dir, core.StoreDir)}, time.Now())
}

// RemovalOf returns an error that wraps ErrRemoved and names the remover if the node of a directory
// was removed from its mesh. Otherwise it returns nil.
func RemovalOf(dir string) error { return mesh.RemovalOf(dir) }
