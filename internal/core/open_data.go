package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/exposure"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/internal/core/data/kv"
	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/internal/core/data/meshfs"
	"github.com/meshnode/meshnode/internal/core/data/register"
	"github.com/meshnode/meshnode/internal/core/data/repair"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/pause"
	"github.com/meshnode/meshnode/internal/core/job/retention"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

func (n *Node) openStore() error {
	wasBackup, err := datadir.Restore(n.Config.Dir)
	if err != nil {
		return err
	}
	n.isRestored = wasBackup
	if wasBackup {
		n.Config.Logger.Warn("this directory was a backup; the restored node runs nothing until meshnode resume, "+
			"and the original must stay stopped", "dir", n.Config.Dir)
	}

	cfg := storage.Config{Dir: n.Config.Path(StoreDir), Quota: n.Config.Quota, MetaFS: n.Config.Faults.MetaFS}
	cfg.Volatile = n.Config.Testing && cfg.MetaFS == nil
	n.Store, err = storage.OpenConfig(cfg)
	if errors.Is(err, storage.ErrInUse) {
		return fmt.Errorf("%w: %s", api.ErrInUse, n.Config.Dir)
	} else if err != nil {
		return err
	}
	for _, m := range n.Store.Mended() {
		n.Config.Logger.Warn("part of the store's log was damaged, probably by a power failure, and the last writes are lost; "+
			"run meshnode scrub to fetch missing blocks from other nodes",
			"bytes", m.Bytes, "kept_aside", m.Aside)
	}
	for _, dir := range []string{n.Config.Path(ScratchDir), n.Config.Path(TasksDir)} { // left by an earlier run
		if err := errors.Join(filetree.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
			return errors.Join(fmt.Errorf("clearing temporary files: %w", err), n.Store.Close())
		}
	}
	n.Ledgers = ledger.NewStore(n.Store, n.Config.Logger)
	return nil
}

func (n *Node) openData() (err error) {
	wasUsed := entries.WasUsed(n.Store.Entries())
	if n.Mesh.AbandonedMesh() {
		wasUsed = false
		if err := errors.Join(entries.ForgetMesh(n.Store.Entries()), keystore.ForgetMesh(n.Store.Keys())); err != nil {
			return err
		}
	}
	log := n.Config.Logger
	n.Replicas = replica.New(replica.Config{Cluster: n.Cluster, Store: n.Store, Exchange: n.Exchange, Index: n.Mesh, Group: n.Group, Logger: log})
	var fixed func() []peer.ID
	if n.Config.Majority {
		fixed = n.Cluster.AllStoring
	}
	n.news = cluster.NewNews(n.Cluster, n.Config.scale(protocol.Grace))
	n.Entries, err = entries.New(entries.Config{
		ID: n.Mesh.ID(), Boot: n.Mesh.Boot(), Mesh: n.Mesh, Region: n.Mesh, Wire: n.Wire, Store: n.Store.Entries(), Logger: log,
		Live: n.Cluster.Storing, Fixed: fixed, Clock: n.Clock.Now, Over: n.Group.Err, MayWrite: n.mayWrite, Refused: n.Refused.Refuse,
		Portables: n.Cluster.HolderRanking, Skipped: n.Cluster.WarnSkipped,
		Stored: n.entryStored, HandedOver: func(e *protocol.Entry) { n.Content.HandedOver(e) },
		AwaitNews: n.news.Await, Restored: n.isRestored, WithheldFile: n.Config.Path(WithheldFile),
	})
	if err != nil {
		return err
	}
	n.Entries.Handle(n.Wire)
	n.Keys, err = keystore.New(keystore.Config{
		Cluster: n.Cluster, Mesh: n.Mesh, Disk: n.Store.Keys(), Entries: n.Entries, Upgraded: wasUsed, IsAlone: len(n.Mesh.Admitted()) <= 1,
		UnsyncedFile: n.Config.Path(UnsyncedFile), MayWrite: n.mayWrite, Group: n.Group, Logger: log,
	})
	if err != nil {
		return err
	}
	n.KV = kv.New(n.Keys)
	n.Registers = register.New(register.Config{Cluster: n.Cluster, Dir: n.Config.Path(RegistersDir), Scale: n.Config.scale, Logger: log})
	n.Pending = repair.NewPending()
	n.Content = content.New(content.Config{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: n.Entries, Pending: n.Pending, Group: n.Group, Logger: log,
		SpreadAbove: n.Config.SpreadAbove,
	})
	n.Files = meshfs.New(meshfs.Config{
		ID: n.Mesh.ID(), Entries: n.Entries, Content: n.Content, Replicas: n.Replicas, Store: n.Store, Logger: log,
		Storing: n.Cluster.Storing, Clock: n.Clock.Now, Changed: n.Mesh.Changed, MayWrite: func() error { return n.mayWrite(protocol.SpaceFiles) },
	})
	n.Leases = &lease.Service{
		Locks:    &lease.Locks{Registers: n.Keys, Now: n.Clock.Now, ClocksDiffer: n.Entries.ClocksDiffer},
		Retainer: lease.NewRetainer(lease.RetainerConfig{ID: n.Mesh.ID(), Wire: n.Wire, Members: n.Mesh.Alive, Store: n.Store}),
	}
	return nil
}

// entryStored tells the services about a change of the local entries.
func (n *Node) entryStored(previous, record *protocol.Entry) {
	switch record.Space {
	case protocol.SpaceFiles:
		n.Files.Observe(previous, record)
	case protocol.SpacePins:
		n.Repair.PinsChanged(record.Bucket())
		if record.Deleted {
			n.Content.PinDeleted(record.EntryName)
		}
	}
}

// mayWrite fails if this node lacks the role to write entries of a space.
func (n *Node) mayWrite(space protocol.Space) error {
	if role := space.Writer(); !n.Cluster.HasRole(n.Mesh.ID(), role) {
		err := fmt.Errorf("%w: this node may not write: its membership lacks the role %s", api.ErrInput, role)
		if role == protocol.RoleSubmit {
			return cause.Mark(err, cause.ErrNoSubmitRole)
		}
		return err
	}
	return nil
}

// openRepair creates the services that keep the right data on this node. The policy for the data of jobs
// needs the engine, which openEngine sets.
func (n *Node) openRepair() error {
	log := n.Config.Logger
	n.retention = &retention.Policy{
		Cluster: n.Cluster, Store: n.Store, Ledgers: n.Ledgers, Replicas: n.Replicas, Lookup: n.LookUpJob, Logger: log,
		Memos: n.Entries, Keys: n.Keys, KeyOf: durable.KeyOf,
	}
	shared := repair.Config{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: n.Entries, Jobs: n.retention, Pending: n.Pending,
		Group: n.Group, Logger: log, Scale: n.Config.scale,
	}
	n.Repair = repair.NewLoop(shared)
	n.Checker = repair.NewChecker(shared, n.Files.Check)
	n.Exposure = exposure.New(exposure.Config{
		Cluster: n.Cluster, Group: n.Group, NameOf: n.Mesh.NameOf, Content: n.Repair.MissingFrom, Names: n.Entries.MissingFrom,
		Version: func() exposure.Version {
			blocks, bytes := n.Store.Stats()
			return exposure.Version{Blocks: blocks, Bytes: bytes, Entries: n.Entries.Changes()}
		},
	})
	n.Collector = repair.NewCollector(repair.CollectorConfig{
		Config: shared, Retention: n.retention, Pins: n.Content, Named: n.Files.Retained, NamedSpread: n.Files.SpreadRoots,
	})
	return nil
}

// localShortage returns this node's count of under-replicated content, or nil if it is zero.
func (n *Node) localShortage() *protocol.Short {
	short := n.Engine.Shortage()
	if data := n.Repair.LocalShortage(); data != nil {
		short = scheduler.AddShortage(short, *data)
	}
	if short == (protocol.Short{}) {
		return nil
	}
	return &short
}

// openMaintenance creates the services that take the node out of service, permanently or for a while.
func (n *Node) openMaintenance() error {
	c := n.Config
	server := replica.NewServer(n.Replicas, n.Engine, n.localShortage, n.Collector.Evict)
	n.Drainer = repair.NewDrainer(repair.DrainConfig{
		Loop: n.Repair, Worker: n.Engine, Submitter: n.Submit.EarlyJobs, Leave: n.stop, Registers: n.Registers, Keys: n.Keys,
		Checkpoints: n.Checkpoints, HandKeys: n.jobKeys.HandOver, HandUsage: n.Meter.HandOver, Processes: n.runningCalls,
		Quiesce: func(ctx context.Context) error { return cmp.Or(server.Quiesce(ctx), n.Content.AdoptLegacy(ctx)) },
	})
	n.Pause = pause.New(pause.Config{Dir: c.Dir, Worker: n.Engine, Members: n.Mesh, Logger: c.Logger, Busy: c.Busy, Watch: c.WatchBusy})
	n.Engine.StartPaused(n.Pause.State() != nil)
	return nil
}
