package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/data/content"
	"github.com/meshnode/meshnode/internal/data/entries"
	"github.com/meshnode/meshnode/internal/data/exchange"
	"github.com/meshnode/meshnode/internal/data/ipfs"
	"github.com/meshnode/meshnode/internal/data/lease"
	"github.com/meshnode/meshnode/internal/data/meshfs"
	"github.com/meshnode/meshnode/internal/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/data/register"
	"github.com/meshnode/meshnode/internal/data/repair"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/doctor/actors"
	"github.com/meshnode/meshnode/internal/doctor/events"
	"github.com/meshnode/meshnode/internal/doctor/exposure"
	"github.com/meshnode/meshnode/internal/exec/crash"
	"github.com/meshnode/meshnode/internal/exec/envcache"
	"github.com/meshnode/meshnode/internal/exec/envsetup"
	"github.com/meshnode/meshnode/internal/exec/image/imagecache"
	"github.com/meshnode/meshnode/internal/exec/ranknet"
	"github.com/meshnode/meshnode/internal/exec/resource"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/secret"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/exec/usage"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/feature/access/caller"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/internal/job/batch"
	"github.com/meshnode/meshnode/internal/job/checkpoint"
	"github.com/meshnode/meshnode/internal/job/client"
	"github.com/meshnode/meshnode/internal/job/engine"
	"github.com/meshnode/meshnode/internal/job/executor"
	"github.com/meshnode/meshnode/internal/job/jobkey"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/internal/job/leftover"
	"github.com/meshnode/meshnode/internal/job/pause"
	"github.com/meshnode/meshnode/internal/job/ranks"
	"github.com/meshnode/meshnode/internal/job/retention"
	"github.com/meshnode/meshnode/internal/job/service/control"
	"github.com/meshnode/meshnode/internal/job/service/watch"
	"github.com/meshnode/meshnode/internal/job/submit"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/net/pipes"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/internal/pool/activity"
	"github.com/meshnode/meshnode/internal/pool/callhost"
	"github.com/meshnode/meshnode/internal/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/sys/filetree"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Directories in a node's directory.
const (
	storeDir     = "store"
	meshDir      = datadir.Name
	scratchDir   = "tmp"
	leftoversDir = "leftovers"
	registersDir = "registers"
	tasksDir     = "tasks"
	workersDir   = "guests"
)

const (
	// The first advertisement in the DHT waits until the node knows its mesh.
	firstAdvertisement = 20 * time.Second
	advertiseEvery     = 5 * time.Minute
	// buildGrace is how long another build of the program may be in the mesh without a warning.
	buildGrace = 30 * time.Second
)

// services are the parts of a node, from the lowest layer to the highest.
type services struct {
	store    *storage.Store
	refused  rpc.Tally
	clock    cluster.Clock
	mesh     *mesh.Mesh
	wire     *rpc.Wire
	cluster  *cluster.Cluster
	pipes    *pipes.Service
	exchange *exchange.Exchange

	replicas  *replica.Service
	entries   *entries.Entries
	registers *register.Service
	actors    *actors.Monitor
	pending   *repair.Pending
	content   *content.Service
	ipfs      *content.Bridge
	swarmKey  pnet.PSK // nil without an IPFS network
	files     *meshfs.Tree
	leases    *lease.Service
	repair    *repair.Loop
	drainer   *repair.Drainer
	collector *repair.Collector
	checker   *repair.Checker
	exposure  *exposure.Service

	secrets      *secret.Store
	jobKeys      *jobkey.Service
	children     *subprocess.Pool
	tenants      *tenant.Set // nil if the node runs no commands
	offer        *offer
	crashes      *crash.Watch // may be nil
	runner       *task.Runner
	environments *envcache.Trees
	ledgers      *ledger.Store
	engine       *engine.Engine
	jobs         *client.Client
	submit       *submit.Service
	calls        *callhost.Host
	maps         *mapfunc.Mesh
	activity     *activity.Service

	pause  *pause.Switch
	events *events.Service

	batch       *batch.Service
	checkpoints *checkpoint.Service
	leftovers   *leftover.Service
	ranks       *ranks.Service

	finder  *locate.Finder
	callers *caller.Set

	control *control.Control
	watcher *watch.Watcher
}

// openServices creates the services and connects them. It starts none.
func (n *Node) openServices() (err error) {
	if n.cfg.SwarmKey != "" {
		if n.swarmKey, err = ipfs.ReadSwarmKey(n.cfg.SwarmKey); err != nil {
			return fmt.Errorf("%w: %w", ErrInput, err)
		}
	}
	if err := n.openSandbox(); err != nil {
		return err
	}
	if err := n.openStore(); err != nil {
		return err
	}
	if err := n.openNetwork(); err != nil {
		return errors.Join(err, n.store.Close())
	}
	for _, open := range []func() error{n.openData, n.openJobs, n.openPause, n.openEvents} {
		if err := open(); err != nil {
			return errors.Join(err, n.crashes.Close(), n.mesh.Close(), n.store.Close())
		}
	}
	return nil
}

func (n *Node) openStore() (err error) {
	n.store, err = storage.OpenConfig(storage.Config{Dir: n.cfg.path(storeDir), Volatile: n.cfg.Testing, Quota: n.cfg.Quota})
	if errors.Is(err, storage.ErrInUse) {
		return fmt.Errorf("%w: %s", ErrInUse, n.cfg.Dir)
	} else if err != nil {
		return err
	}
	for _, m := range n.store.Mended() {
		n.cfg.Logger.Warn("part of the store's log was damaged, probably by a power failure, and the last writes are lost; "+
			"run meshnode scrub to fetch missing blocks from other nodes",
			"bytes", m.Bytes, "kept_aside", m.Aside)
	}
	for _, dir := range []string{n.cfg.path(scratchDir), n.cfg.path(tasksDir)} { // left by an earlier run
		if err := errors.Join(filetree.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
			return errors.Join(fmt.Errorf("clearing temporary files: %w", err), n.store.Close())
		}
	}
	n.ledgers = ledger.NewStore(n.store, n.cfg.Logger)
	return nil
}

func (n *Node) openNetwork() (err error) {
	c, faults, boot := n.cfg, n.cfg.faults(), rand.Uint64()|1
	n.clock.Skew = faults.Skew
	n.mesh, err = mesh.New(mesh.Config{
		Dir: c.path(meshDir), Name: c.Name, Version: c.Version, Listen: c.Listen, Announce: c.Announce, Join: c.Join, Region: c.Region,
		Holds: n.describeData, Bootstrap: c.Bootstrap, NoNAT: c.NoNAT, NoRelay: c.NoRelay, MDNS: c.MDNS, Portable: c.Portable,
		Refused: n.refused.Refuse, Boot: boot, Slots: c.Slots, NoDHTRefresh: c.Testing, Volatile: c.Testing, Calm: c.detectorSlowdown(),
		GreetGap: faults.GreetRest, Seen: faults.Seen, Clock: n.clock.Local, Transport: faults.Transport, Watch: faults.watch(), Logger: c.Logger,
	})
	if err != nil {
		return err
	}
	m := n.mesh
	n.exchange = exchange.New(exchange.Config{Host: m.Host(), Store: n.store, Logger: c.Logger, Allow: m.IsMember, While: m.While})
	n.wire = rpc.New(rpc.Config{
		Host: m.Host(), Logger: c.Logger, Allow: m.IsMember, Refused: n.refused.Refuse,
		Alive: m.Alive, Changed: m.Changed, While: m.While, Expect: m.Expect, RoundTrip: m.RoundTrip,
		HeardFrom: m.HeardFrom, Congested: n.exchange.Congested, Progress: n.exchange.LastReceived,
		Receive: func(ctx context.Context, from peer.ID, message protocol.Message) {
			n.engine.Receive(ctx, from, message)
		},
		About: func() protocol.Answerer {
			return protocol.Answerer{Boot: boot, Clock: n.clock.Local(), Draining: n.Draining()}
		},
	})
	n.offer = probeOffer(c)
	n.cluster = cluster.New(cluster.Config{
		Membership: m, Wire: n.wire, Clock: &n.clock, Refused: &n.refused, Group: n.group, Logger: c.Logger,
		Name: c.Name, Capabilities: n.offer.Needs, Funcs: c.funcIDs(), Rate: n.exchange.Rate,
	})
	n.cluster.LoadKnown(c.path(meshDir))
	n.pipes = pipes.New(n.cluster, n.group)
	return nil
}

func (n *Node) openData() (err error) {
	if n.ForsookMesh() {
		if err := entries.ForgetMesh(n.store.Entries()); err != nil {
			return err
		}
	}
	log := n.cfg.Logger
	n.replicas = replica.New(replica.Config{Cluster: n.cluster, Store: n.store, Exchange: n.exchange, Index: n.mesh, Group: n.group, Logger: log})
	n.entries, err = entries.New(entries.Config{
		ID: n.ID(), Boot: n.mesh.Boot(), Mesh: n.mesh, Region: n.mesh, Wire: n.wire, Store: n.store.Entries(), Logger: log,
		Live: n.cluster.Storing, Clock: n.clock.Now, Over: n.group.Err, MayWrite: n.mayWrite, Refused: n.refused.Refuse,
		Portables: func() scheduler.Portables { return n.cluster.HolderRanking().Portables }, Skipped: n.cluster.WarnSkipped,
		Stored: n.entryStored, HandedOver: func(e *protocol.Entry) { n.content.HandedOver(e) },
	})
	if err != nil {
		return err
	}
	n.entries.Handle(n.wire)
	n.registers = register.New(register.Config{Cluster: n.cluster, Dir: n.cfg.path(registersDir), Scale: n.cfg.scale, Logger: log})
	n.actors = &actors.Monitor{Keys: n.entries, Registers: n.registers}
	n.pending = repair.NewPending()
	n.content = content.New(content.Config{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Entries: n.entries, Pending: n.pending, Group: n.group, Logger: log,
		SpreadAbove: n.cfg.SpreadAbove,
	})
	n.ipfs = content.NewBridge(n.content)
	n.files = meshfs.New(meshfs.Config{
		ID: n.ID(), Entries: n.entries, Content: n.content, Replicas: n.replicas, Store: n.store, Logger: log,
		Storing: n.cluster.Storing, Clock: n.clock.Now, Changed: n.mesh.Changed, MayWrite: func() error { return n.mayWrite(protocol.SpaceFiles) },
	})
	n.leases = &lease.Service{
		Locks:    &lease.Locks{Registers: n.entries, Now: n.clock.Now, ClocksDiffer: n.entries.ClocksDiffer},
		Retainer: lease.NewRetainer(lease.RetainerConfig{ID: n.ID(), Wire: n.wire, Members: n.mesh.Alive, Store: n.store}),
	}
	return nil
}

// entryStored tells the services about a change of the local entries.
func (n *Node) entryStored(previous, record *protocol.Entry) {
	switch record.Space {
	case protocol.SpaceFiles:
		n.files.Observe(previous, record)
	case protocol.SpacePins:
		n.repair.PinsChanged(record.Bucket())
		if record.Deleted {
			n.content.PinDeleted(record.EntryName)
		}
	}
}

// mayWrite fails if this node lacks the role to write entries of a space.
func (n *Node) mayWrite(space protocol.Space) error {
	if role := space.Writer(); !n.cluster.HasRole(n.ID(), role) {
		err := fmt.Errorf("%w: this node may not write: its membership lacks the role %s", ErrInput, role)
		if role == protocol.RoleSubmit {
			return cause.Mark(err, cause.ErrNoSubmitRole)
		}
		return err
	}
	return nil
}

// openJobs creates the job services, and the repair services that depend on them.
func (n *Node) openJobs() (err error) {
	c, log := n.cfg, n.cfg.Logger
	n.children = c.newSubprocesses(n.tenants.Confines())
	n.secrets = secret.NewStore(c.path(secretsFile), n.cluster.Key())
	funcs := map[string]task.Func{}
	for name, id := range c.funcIDs() {
		funcs[id] = task.Func(c.Funcs[name])
	}
	jobState := func(ctx context.Context, job protocol.CID) (protocol.JobState, error) { return n.jobs.State(ctx, job) } // n.jobs is set below
	lookup := func(ctx context.Context, job protocol.CID) (protocol.JobState, error) { return n.jobs.Lookup(ctx, job) }
	runs := func(ctx context.Context, st protocol.JobState) []protocol.TaskRun { return n.jobs.Runs(ctx, st) }
	n.checkpoints, err = checkpoint.New(checkpoint.Config{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, JobState: lookup, Runs: runs, Logger: log,
		Scratch: c.path(scratchDir),
	})
	if err != nil {
		return err
	}
	keyring := secret.NewKeyring(n.cluster.Key(), n.ID(), n.store)
	n.openJobKeys(keyring)
	n.leftovers = leftover.New(leftover.Config{Cluster: n.cluster, Dir: c.path(leftoversDir), Lookup: lookup})
	returned := func(ctx context.Context, w task.Work, partial bool, to *workspace.Source) error {
		return n.batch.Returned(ctx, w, partial, to)
	}
	var mounter task.Mounter
	if n.offer.noMounts == nil {
		mounter = c.Mounts(n, log)
	}
	dir, err := sandbox.Resolve(c.Dir)
	if err != nil {
		return fmt.Errorf("finding the node's directory: %w", err)
	}
	n.environments = envcache.NewTrees(dir, n.content.OpenFileSets)
	recorder := usage.NewRecorder(n.group)
	n.crashes = n.watchCrashes()
	n.runner = task.NewRunner(task.Config{
		Checkpoints: n.checkpoints, Returned: returned, Leftovers: n.leftovers, Residents: n.children,
		Store: n.store, Subprocesses: n.subprocesses(), Tenants: n.tenants, Funcs: funcs, Dir: c.path(tasksDir), Keyring: keyring,
		Inputs: executor.Inputs{Replicas: n.replicas, Logger: log}, SortMemory: c.sortMemory(),
		Host:   task.Host{Dir: c.Dir, Name: n.cluster.Name(), Memory: c.Memory},
		Memory: resource.NewBudget(c.Memory), Usage: recorder, Disk: c.TaskDisk, Mounter: mounter,
		Environments: &envsetup.Provider{Trees: n.environments}, Link: n.content.LinkFile, Crashes: n.crashes,
		Images: task.Images{Cache: imagecache.New(imagecache.Config{NodeDir: c.Dir, Group: n.group}), Holders: n.replicas.SourcesOf},
	})

	// Repair reads the state of jobs, and the engine tells repair when that changes.
	policy := &retention.Policy{Cluster: n.cluster, Store: n.store, Ledgers: n.ledgers, Replicas: n.replicas, Lookup: lookup, Logger: log}
	shared := repair.Config{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Entries: n.entries, Jobs: policy, Pending: n.pending,
		Group: n.group, Logger: log, Scale: c.scale,
	}
	n.repair = repair.NewLoop(shared)
	n.checker = repair.NewChecker(shared, n.files.Check)
	n.exposure = exposure.New(exposure.Config{
		Cluster: n.cluster, Group: n.group, NameOf: n.mesh.NameOf, Content: n.repair.MissingFrom, Names: n.entries.MissingFrom,
		Version: func() exposure.Version {
			blocks, bytes := n.store.Stats()
			return exposure.Version{Blocks: blocks, Bytes: bytes, Entries: n.entries.Changes()}
		},
	})
	n.collector = repair.NewCollector(repair.CollectorConfig{
		Config: shared, Retention: policy, Pins: n.content, Named: n.files.Retained, NamedSpread: n.files.SpreadRoots,
		Envs: envcache.In(c.Dir),
	})
	sshServer := sshserver.NewServer(func(id peer.ID) bool { return id == n.ID() || n.mesh.IsMember(id) })
	sshServer.Closed = c.NoAccess
	if err := n.openRanks(sshServer); err != nil {
		return err
	}
	n.engine, err = engine.New(engine.Config{
		Cluster: n.cluster, Store: n.store, Ledgers: n.ledgers, Replicas: n.replicas, Runner: n.runner, Memos: n.entries,
		Repair: n.repair, Keys: n.jobKeys, Group: n.group, Logger: log, DiskFull: n.collector.DiskFull, Lies: c.faults().lieShare(),
		Access: sshServer.Attach, Connections: sshServer.Forwards, Sent: sshServer.Sent, Ranks: n.ranks.Lead, AwaitWake: c.faults().AwaitWake,
		Ended: func(job protocol.CID) { n.jobs.NoteEnded(job) },
	})
	if err != nil {
		return err
	}
	policy.Engine = n.engine
	n.ranks.Seats = n.engine
	n.jobKeys.Coordinators = n.engine
	server := replica.NewServer(n.replicas, n.engine, n.repair.LocalShortage, n.collector.Evict)
	early := submit.NewEarlyJobs(submit.EarlyConfig{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Engine: n.engine, Group: n.group, Logger: log,
	})
	n.drainer = repair.NewDrainer(repair.DrainConfig{
		Loop: n.repair, Worker: n.engine, Submitter: early, Leave: n.stop, Registers: n.registers, Checkpoints: n.checkpoints,
		HandKeys:  n.jobKeys.HandOver,
		Processes: func() int { return n.calls.Processes() }, // n.calls is set below
		Quiesce:   func(ctx context.Context) error { return cmp.Or(server.Quiesce(ctx), n.content.AdoptLegacy(ctx)) },
	})

	n.jobs = client.New(client.Config{Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Local: n.engine, Group: n.group, Logger: log})
	n.submit = &submit.Service{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Content: n.content, Runnable: n.engine.Runnable, Scratch: c.path(scratchDir), Logger: log,
		Secrets: n.secrets, JobState: jobState, EarlyJobs: early, Stat: n.files.Stat,
		Glob: func(ctx context.Context, pattern string) ([]FileInfo, error) {
			files, _, err := treewalk.Glob(ctx, n.files, pattern)
			return files, err
		},
	}
	n.batch = &batch.Service{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Jobs: n.jobs, Coordinators: n.engine,
		Checkpoints: n.checkpoints, Leftovers: n.leftovers, Submitter: n.submit, Logger: log,
	}
	n.openAccess(sshServer)
	n.control = &control.Control{
		Cluster: n.cluster, Replicas: n.replicas, Jobs: n.jobs, Coordinators: n.engine.Services(), Delegations: n.finder,
	}
	n.control.Register()
	n.watcher = &watch.Watcher{Finder: n.finder}
	n.calls = callhost.New(callhost.Config{
		Cluster: n.cluster, Store: n.store, Replicas: n.replicas, Importer: n.content, Runner: n.runner, NewSlot: n.engine.NewSlot,
		Group: n.group, Logger: log, Dir: c.Dir, Children: n.children, Tenants: n.tenants, Secrets: n.secrets, Stat: n.files.Stat,
	})
	n.activity = activity.New(activity.Config{
		Cluster: n.cluster, Pools: n.calls.Pools, FailedPools: n.calls.FailedPools, Ports: sshServer.Ports, Recorder: recorder,
		BusySlots: n.engine.BusySlots,
	})
	n.maps = &mapfunc.Mesh{
		Resolve: n.cluster.ResolveFunc, Open: n.calls.Open, Submit: n.submit.Submit, Jobs: n.jobs,
		Group: n.group, Scratch: c.path(scratchDir), Logger: log,
	}
	return nil
}

// openRanks creates the service that runs scripts on several nodes. The caller sets its seats.
func (n *Node) openRanks(server *sshserver.Server) error {
	dir, err := sandbox.Resolve(n.cfg.path(scratchDir))
	if err != nil {
		return fmt.Errorf("finding the directory for temporary files: %w", err)
	}
	networks := ranknet.New(n.cluster, n.group)
	n.ranks = ranks.New(ranks.Config{
		Access: server, Run: n.runner.Run, Borrow: n.checkpoints.Borrow, Dir: dir, Logger: n.cfg.Logger,
		NoSocket: n.cfg.faults().Shell != nil,
		Join:     func(ctx context.Context, cfg ranknet.Config) (ranks.Network, error) { return networks.Join(ctx, cfg) },
	})
	n.ranks.Listen(n.cluster, n.group)
	return nil
}

// startServices starts everything but the mesh. The IPFS host is therefore up before Ready closes.
func (n *Node) startServices() error {
	n.exchange.Start()
	n.wire.Start()
	for _, service := range []func(context.Context){n.engine.Run, n.entries.Run, n.repair.Run, n.collector.Run, n.checker.Run, n.pause.Run} {
		n.group.Run(service)
	}
	n.group.Run(n.submit.EarlyJobs.Resume)
	n.group.Run(n.batch.Run)
	n.group.Run(n.events.Run)
	n.group.Run(n.control.Run)
	n.group.Run(n.checkpoints.Run)
	n.group.Run(n.leftovers.Run)
	n.group.Run(n.jobKeys.Run)
	n.group.Run(n.registers.Run)
	n.group.Run(n.cluster.BeginRanking)
	n.group.Run(func(ctx context.Context) {
		if lifetime.Await(ctx, n.Ready()) {
			n.files.Run(ctx)
		}
	})
	n.group.Run(func(ctx context.Context) {
		if lifetime.Await(ctx, n.Ready()) {
			n.cluster.RememberKnown(ctx, n.cfg.path(meshDir))
		}
	})
	n.group.Run(func(ctx context.Context) { n.cluster.WatchBuilds(ctx, n.cfg.scale(buildGrace)) })
	n.group.Run(func(ctx context.Context) {
		for delay := firstAdvertisement; lifetime.Sleep(ctx, n.cfg.scale(delay)); delay = advertiseEvery {
			n.replicas.Advertise(ctx, n.engine.Results)
		}
	})
	if n.swarmKey == nil {
		return nil
	}
	return n.ipfs.Join(ipfs.Config{Dir: n.cfg.Dir, SwarmKey: n.swarmKey, Listen: n.cfg.IPFSListen, Version: n.cfg.Version})
}

// closeServices stops the services, each before those that it uses.
func (n *Node) closeServices() error {
	n.group.Stop()
	n.callers.Close()
	ipfsErr := n.ipfs.Close()
	n.wire.Close()
	n.exchange.Close()
	_ = n.children.Close()
	n.group.Wait()
	var strayErr error
	if names := n.runner.AbandonedFuncs(); len(names) > 0 {
		strayErr = fmt.Errorf("%w: %s", ErrStray, strings.Join(names, ", "))
	}
	return errors.Join(ipfsErr, n.crashes.Close(), n.mesh.Close(), n.store.Close(), strayErr)
}
