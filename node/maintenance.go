package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/data/repair"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/storage"
)

// Types of maintenance. Packages api and storage document their fields.
type (
	// DrainOptions configures a drain. See [api.DrainOptions].
	DrainOptions = api.DrainOptions
	// DrainPhase is the current step of a drain. See [api.DrainPhase].
	DrainPhase = api.DrainPhase
	// DrainStatus reports the progress or the outcome of a drain. See [api.DrainStatus].
	DrainStatus = api.DrainStatus
	// BlockedJobs describes the jobs that wait for a drained node. See [api.BlockedJobs].
	BlockedJobs = api.BlockedJobs
	// BlockedJob is one of them. See [api.BlockedJob].
	BlockedJob = api.BlockedJob
	// Handover records where a departing node's data went. See [api.Handover].
	Handover = api.Handover
	// Handed is the data that one node copied from a departing node. See [api.Handed].
	Handed = api.Handed
	// KilledScript describes a script whose grace period was cut short. See [api.KilledScript].
	KilledScript = api.KilledScript
	// CollectOptions configures a garbage collection. See [storage.CollectOptions].
	CollectOptions = storage.CollectOptions
	// Collected is the result of a garbage collection. See [storage.Collected].
	Collected = storage.Collected
	// Scrubbed is the result of verifying every block on a node. See [api.Scrubbed].
	Scrubbed = api.Scrubbed
	// Checked is the result of verifying every block on a node and looking for missing ones.
	// See [api.Checked].
	Checked = api.Checked
	// Lack is a DAG that has missing blocks. See [api.Lack].
	Lack = api.Lack
	// Short counts the content of a region that has fewer copies than requested. See [api.Short].
	Short = api.Short
	// Exposure describes what would be unavailable if all portable nodes left. See [api.Exposure].
	Exposure = api.Exposure
)

// The phases of a drain, in order.
const (
	DrainTasks  = api.DrainTasks
	DrainLedger = api.DrainLedger
	DrainData   = api.DrainData
	DrainDone   = api.DrainDone
)

// Errors of a drain.
var (
	// ErrNotDrained reports that the node could not be drained, so it did not leave.
	ErrNotDrained = api.ErrNotDrained
	// ErrNowhere reports that a drain did not begin because no other node can take the data.
	ErrNowhere = api.ErrNowhere
)

// Drain takes the node out of service, copies its data to other nodes, and leaves the mesh, so that
// Run returns. It returns queued tasks to their coordinators at once and stops coordinating jobs. It
// then hands over its receipts, job ledgers, names and content. Report may be nil.
//
// If ctx is canceled, the node stays in the mesh and accepts nothing new; call Drain again, or
// Undrain. If some data cannot be copied, Drain fails with ErrNotDrained and the node stays, unless
// DrainOptions.Force is set. It returns to service if the other nodes have no room; see
// DrainStatus.Resumed.
func (n *Node) Drain(ctx context.Context, o DrainOptions, report func(DrainStatus)) (DrainStatus, error) {
	return n.core.Drainer.Drain(ctx, o, report)
}

// StopTasks makes the node refuse tasks, and stops those that it runs. It waits until they have ended,
// which includes the grace period and the last checkpoint of a script. Close does not wait for those, and
// Drain does. Undrain makes the node accept tasks again.
func (n *Node) StopTasks(ctx context.Context) error {
	const poll = 20 * time.Millisecond
	if err := n.core.Group.Err(); err != nil {
		return err
	}
	err := n.core.Engine.Drain(ctx, true)
	for running := 1; err == nil && running > 0; {
		if running, _, err = n.core.Engine.Backlog(ctx); running > 0 {
			lifetime.Sleep(ctx, poll)
		}
	}
	return err
}

// KillScripts kills the scripts that StopTasks or Drain has stopped and that are still in their grace period, and
// says so in their logs. Call StopTasks again to wait until their runs have ended.
func (n *Node) KillScripts() []KilledScript { return n.features.commands.Scripts.KillScripts() }

// Undrain returns the node to service, and cancels a Drain in progress.
func (n *Node) Undrain(ctx context.Context) error { return n.core.Drainer.Undrain(ctx) }

// Draining reports whether the node refuses new work and new copies.
func (n *Node) Draining() bool { return n.core.Cluster.Leaving() }

// Holdings counts the files and results that this node holds, and their bytes.
func (n *Node) Holdings(ctx context.Context) (roots int, size int64, err error) {
	return n.core.Repair.Holdings(ctx)
}

// Exposure asks the live portable nodes of this region what would be unavailable if all of them left now. It
// waits for them for at most two seconds.
func (n *Node) Exposure(ctx context.Context) Exposure { return n.core.Exposure.Survey(ctx) }

// Short asks the live members of this region how much content has too few copies. They recount a few
// seconds after content is added, a job ends or the members change. Members that are not connected,
// or do not respond within a second, are left out.
func (n *Node) Short(ctx context.Context) Short {
	s, _ := n.core.Short(ctx)
	return s
}

// Collect removes the blocks on this node that nothing keeps, and compacts its store. With All, it also erases the
// removed jobs. The node also does all this periodically.
func (n *Node) Collect(ctx context.Context, o CollectOptions) (Collected, error) {
	return n.core.Collector.CollectAndCompact(ctx, o)
}

// StoreUsage divides the bytes of a node's store among their owners. See [api.StoreUsage].
type StoreUsage = api.StoreUsage

// JobBytes is the space that one job takes. See [api.JobBytes].
type JobBytes = api.JobBytes

// StoreUsage returns what takes the space in the store of each live member of this region. It leaves out
// those that do not respond, or run an earlier release.
func (n *Node) StoreUsage(ctx context.Context) []StoreUsage {
	return n.core.Collector.Usage(ctx)
}

// Scrub verifies every block on this node against its CID, at up to rate bytes per second, or without
// a limit if rate is 0. It removes damaged blocks and fetches them again from other nodes. Report, which
// may be nil, receives the number of damaged blocks so far.
func (n *Node) Scrub(ctx context.Context, rate int64, report func(done int64)) (Scrubbed, error) {
	return n.core.Checker.Scrub(ctx, rate, report)
}

// Check verifies every block on this node, as Scrub does, and fetches the missing blocks of everything
// that the node keeps. It then checks and repairs the shared tree; see TreeCheck. Progress, which may
// be nil, receives the bytes read.
func (n *Node) Check(ctx context.Context, rate int64, progress Progress) (Checked, error) {
	return n.core.Checker.Check(ctx, rate, progress)
}

// CheckDir checks the store in the directory of a node that is not running. It removes damaged blocks,
// which the node fetches again when it starts, and rebuilds a database that cannot be opened. It fails
// with ErrInUse if the node is running, with fs.ErrNotExist if there is no store, and with ErrInput for an
// incomplete backup.
func CheckDir(ctx context.Context, dir string, rate int64, progress Progress) (Checked, error) {
	if datadir.IsBackup(dir) {
		if _, err := datadir.ReadCompleteBackup(dir); err != nil {
			return Checked{Stopped: true}, err
		}
	}
	store := filepath.Join(dir, core.StoreDir)
	if _, err := os.Stat(store); errors.Is(err, fs.ErrNotExist) {
		return Checked{Stopped: true}, fmt.Errorf("%s: no node has stored anything there: %w", dir, fs.ErrNotExist)
	}
	checked, err := repair.CheckOffline(ctx, store, rate, progress)
	if errors.Is(err, storage.ErrInUse) {
		err = fmt.Errorf("%w: %s", ErrInUse, dir)
	}
	return checked, err
}
