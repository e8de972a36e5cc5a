package core

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/data/exposure"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/internal/core/data/kv"
	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/internal/core/data/meshfs"
	"github.com/meshnode/meshnode/internal/core/data/register"
	"github.com/meshnode/meshnode/internal/core/data/repair"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/batch"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/delegation"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/meter"
	"github.com/meshnode/meshnode/internal/core/job/pause"
	"github.com/meshnode/meshnode/internal/core/job/retention"
	"github.com/meshnode/meshnode/internal/core/job/service/control"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/pool/activity"
	"github.com/meshnode/meshnode/internal/core/pool/callhost"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/shared"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/crash"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/storage"
)

// Entries in a node's directory.
const (
	StoreDir     = "store"
	MeshDir      = datadir.Name
	ScratchDir   = "tmp"
	TasksDir     = "tasks"
	RegistersDir = "registers"
	SecretsFile  = "secrets.age"
	UsageDir     = "usage"
	WithheldFile = "withheld-names"
	UnsyncedFile = "unsynced-keys.jsonl"

	crashDir = "crash"
)

const (
	// The first advertisement in the DHT waits until the node knows its mesh.
	firstAdvertisement = 20 * time.Second
	advertiseEvery     = 5 * time.Minute
	// buildGrace is how long another build of the program may be in the mesh without a warning.
	buildGrace = 30 * time.Second
)

// services are the parts of a node, in the order in which openServices creates them.
type services struct {
	isRestored bool // the directory was a backup
	news       *cluster.News

	Store   *storage.Store
	Ledgers *ledger.Store

	Refused  rpc.Tally
	Clock    cluster.Clock
	Mesh     *mesh.Mesh
	Exchange *exchange.Exchange
	Wire     *rpc.Wire
	Cluster  *cluster.Cluster
	Pipes    *pipes.Service

	Replicas  *replica.Service
	Entries   *entries.Entries
	Keys      *keystore.Store
	KV        *kv.Store
	Registers *register.Service
	Pending   *repair.Pending
	Content   *content.Service
	Files     *meshfs.Tree
	Leases    *lease.Service

	retention *retention.Policy
	Repair    *repair.Loop
	Checker   *repair.Checker
	Exposure  *exposure.Service
	Collector *repair.Collector

	Secrets *secret.Store
	jobKeys *jobkey.Service
	crashes *crash.Watch // may be nil
	Usage   *usage.Recorder
	Inputs  task.Inputs
	Runner  *task.Runner

	Meter       *meter.Reporter
	Engine      *engine.Engine
	Jobs        *client.Client
	Submit      *submit.Service
	Checkpoints *checkpoint.Service
	Batch       *batch.Service
	Delegations *delegation.Checker
	control     *control.Control

	Calls    *callhost.Host
	Maps     *mapfunc.Mesh
	Durable  *durable.Service
	Shared   shared.Cache
	Activity *activity.Service

	Drainer *repair.Drainer
	Pause   *pause.Switch
}

// openServices creates the services and connects them. It starts none.
func (n *Node) openServices() error {
	if err := n.openStore(); err != nil {
		return err
	}
	if err := n.openNetwork(); err != nil {
		return errors.Join(err, n.Store.Close())
	}
	for _, open := range []func() error{n.openData, n.openRepair, n.openRunner, n.openEngine, n.openJobs, n.openPools, n.openMaintenance} {
		if err := open(); err != nil {
			return errors.Join(err, n.crashes.Close(), n.Mesh.Close(), n.Store.Close())
		}
	}
	return nil
}

// startServices starts everything but the mesh. The features are therefore up before the node is ready.
func (n *Node) startServices() error {
	n.Exchange.Start()
	n.Wire.Start()
	for _, run := range []func(context.Context){
		n.Engine.Run, n.Entries.Run, n.Keys.Run, n.Repair.Run, n.Collector.Run, n.Checker.Run, n.Pause.Run,
		n.Submit.EarlyJobs.Resume, n.Batch.Run, n.control.Run, n.Checkpoints.Run, n.jobKeys.Run,
		n.Registers.Run, n.Cluster.BeginRanking, n.news.Run, n.Meter.Meter.Run, n.Meter.Run, n.advertise,
	} {
		n.Group.Run(run)
	}
	n.runWhenReady(n.Files.Run)
	n.runWhenReady(func(ctx context.Context) { n.Cluster.RememberKnown(ctx, n.Config.Path(MeshDir)) })
	n.Group.Run(func(ctx context.Context) { n.Cluster.WatchBuilds(ctx, n.Config.scale(buildGrace)) })
	return n.startFeatures()
}

func (n *Node) runWhenReady(run func(context.Context)) {
	n.Group.Run(func(ctx context.Context) {
		if lifetime.Await(ctx, n.Mesh.Ready()) {
			run(ctx)
		}
	})
}

// advertise keeps this node's content in the DHT.
func (n *Node) advertise(ctx context.Context) {
	for delay := firstAdvertisement; lifetime.Sleep(ctx, n.Config.scale(delay)); delay = advertiseEvery {
		n.Replicas.Advertise(ctx, n.Engine.Results)
	}
}

// closeServices stops the services, each before those that it uses.
func (n *Node) closeServices() error {
	n.Group.Stop()
	featuresErr := n.closeFeatures()
	n.Wire.Close()
	n.Exchange.Close()
	n.Group.Wait()

	if err := n.Meter.Meter.Save(); err != nil {
		n.Config.Logger.Warn("failed to save this node's usage", "error", err)
	}

	var strayErr error
	if names := n.Runner.AbandonedFuncs(); len(names) > 0 {
		strayErr = fmt.Errorf("%w: %s", ErrStray, strings.Join(names, ", "))
	}
	return errors.Join(featuresErr, n.crashes.Close(), n.Mesh.Close(), n.Store.Close(), strayErr)
}
