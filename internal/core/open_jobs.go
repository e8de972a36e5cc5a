package core

import (
	"context"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/core/job/batch"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/delegation"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/meter"
	"github.com/meshnode/meshnode/internal/core/job/service/control"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/pool/activity"
	"github.com/meshnode/meshnode/internal/core/pool/callhost"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/crash"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// LookUpJob is client.Client.Lookup. The services that the engine needs ask about jobs through it, because that client
// needs the engine. None does so before the node starts.
func (n *Node) LookUpJob(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	return n.Jobs.Lookup(ctx, job)
}

// openRunner creates what runs a single task.
func (n *Node) openRunner() error {
	c := n.Config
	n.Secrets = secret.NewStore(c.Path(SecretsFile), n.Cluster.Key())
	keyring := secret.NewKeyring(n.Cluster.Key(), n.Mesh.ID(), n.Store)
	n.openJobKeys(keyring)

	funcs := map[string]task.Func{}
	for name, id := range c.funcIDs() {
		funcs[id] = n.withHost(c.Funcs[name])
	}
	n.crashes = n.watchCrashes()
	n.Usage = usage.NewRecorder(n.Group)
	n.Inputs = executor.Inputs{Replicas: n.Replicas, Logger: c.Logger}
	n.Runner = task.NewRunner(task.Config{
		Node: n.Mesh.ID(), Store: n.Store, Inputs: n.Inputs, Funcs: funcs, Dir: c.Path(TasksDir), Keyring: keyring,
		SortMemory: c.sortMemory(), Crashes: n.crashes,
	})
	return nil
}

// openJobKeys creates the service that passes on the keys of jobs' variables. The caller sets its coordinators.
func (n *Node) openJobKeys(keyring *secret.Keyring) {
	n.jobKeys = jobkey.New(jobkey.Config{
		Cluster: n.Cluster, Keyring: keyring, Group: n.Group, Logger: n.Config.Logger,
		Read: func(ctx context.Context, block protocol.CID, preferred []peer.ID) ([]byte, error) {
			return n.Replicas.Streamer(preferred...).Get(ctx, block)
		},
		Lookup: n.LookUpJob,
		OpenJobs: func(ctx context.Context) (api.JobList, error) {
			mayHaveSecrets := protocol.JobFilter{Phases: protocol.PhaseOpen, SkipBacklog: true}
			return n.Jobs.List(ctx, jobquery.Query{Filter: mayHaveSecrets})
		},
	})
}

// watchCrashes reports the tasks with which the node's last process has crashed, and starts to record the evidence
// of the next crash. It returns nil if there will be none. The node also works without.
func (n *Node) watchCrashes() *crash.Watch {
	dir, log := n.Config.Path(crashDir), n.Config.Logger
	evidence, err := crash.Collect(dir, n.Mesh.ID())
	if evidence != nil {
		if evidence.Crash == protocol.CrashUnexplained {
			log.Warn("this node's last process has ended while it ran functions", "tasks", len(evidence.Runs))
		} else {
			log.Warn("this node has crashed", "tasks", len(evidence.Runs), "report", filepath.Join(dir, crash.ReportFile))
		}
		err = executor.RecordCrash(evidence, dir, n.Cluster, n.Ledgers)
	}
	if err != nil {
		log.Warn("failed to report the tasks of a crash", "error", err)
	}
	if n.Config.NoCrashOutput || n.Config.Testing {
		return nil
	}

	watch, err := crash.Open(dir)
	if err != nil {
		log.Warn("a task that crashes this node will not be given up", "error", err)
	}
	return watch
}

// openEngine creates the coordinators and the worker of this node, and the client that asks those of all nodes.
func (n *Node) openEngine() (err error) {
	c := n.Config
	n.Meter = meter.NewReporter(n.Cluster, n.Mesh, meter.Open(c.Path(UsageDir), !c.Testing, c.Logger))
	n.Meter.Register()
	n.Engine, err = engine.New(engine.Config{
		Cluster: n.Cluster, Store: n.Store, Ledgers: n.Ledgers, Replicas: n.Replicas, Runner: n.Runner, Memos: n.Entries,
		Repair: n.Repair, Meter: n.Meter.Meter, Keys: n.jobKeys, Group: n.Group, Logger: c.Logger, DiskFull: n.Collector.DiskFull,
		AwaitWake: c.Faults.AwaitWake, Grace: c.scale(scheduler.RepairGrace), Window: c.Faults.Window, MaxOpen: c.Faults.MaxOpenJobs,
		Ended: func(job protocol.CID) { n.Jobs.NoteEnded(job) }, Erasing: n.Collector.NoteErasure,
	})
	if err != nil {
		return err
	}
	if c.Faults.Lies {
		n.Engine.AddHook(n.falsify) // the first hook, so it also sees the results of the features' hooks
	}
	n.retention.Engine = n.Engine
	n.jobKeys.Coordinators = n.Engine
	n.Jobs = client.New(client.Config{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Local: n.Engine, Group: n.Group, Logger: c.Logger,
		DeleteEntries: n.retention.DeleteEntries,
	})
	return nil
}

// openJobs creates the services that submit jobs, and those that the coordinators of scripts and services need.
func (n *Node) openJobs() (err error) {
	log, scratch := n.Config.Logger, n.Config.Path(ScratchDir)
	n.Submit = &submit.Service{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Content: n.Content, Secrets: n.Secrets, Stat: n.Files.Stat,
		Runnable: n.Engine.Runnable, JobState: n.Jobs.State, LookUpJob: n.Jobs.Lookup, Keyed: n.Keys, Scratch: scratch, Logger: log,
		Cancel: n.Jobs.Cancel, Keys: n.jobKeys,
		EarlyJobs: submit.NewEarlyJobs(submit.EarlyConfig{
			Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Engine: n.Engine, Group: n.Group, Logger: log,
		}),
		Glob: func(ctx context.Context, pattern string) ([]api.FileInfo, error) {
			files, _, err := treewalk.Glob(ctx, n.Files, pattern)
			return files, err
		},
	}
	n.Checkpoints, err = checkpoint.New(checkpoint.Config{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, JobState: n.Jobs.Lookup, StateFromOne: n.Jobs.StateFromOne,
		Runs: n.Jobs.Runs, Scratch: scratch, Logger: log,
	})
	if err != nil {
		return err
	}
	n.Collector.Erasers = append(n.Collector.Erasers, n.Checkpoints.EraseRemoved)
	n.Batch = &batch.Service{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Jobs: n.Jobs, Coordinators: n.Engine,
		Checkpoints: n.Checkpoints, Submitter: n.Submit, Logger: log,
	}

	noRanks := func(context.Context, protocol.CID, []peer.ID) []api.Attempt { return nil }
	n.Delegations = &delegation.Checker{Cluster: n.Cluster, Replicas: n.Replicas, Jobs: n.Jobs, Attempts: noRanks}
	n.control = &control.Control{
		Cluster: n.Cluster, Replicas: n.Replicas, Jobs: n.Jobs, Coordinators: n.Engine.Services(), Delegations: n.Delegations,
	}
	n.control.Register()
	return nil
}

// openPools creates the services of calls and maps.
func (n *Node) openPools() error {
	c := n.Config
	n.Calls = callhost.New(callhost.Config{
		Cluster: n.Cluster, Store: n.Store, Replicas: n.Replicas, Importer: n.Content, Runner: n.Runner, NewSlot: n.Engine.NewSlot,
		Group: n.Group, Logger: c.Logger, Dir: c.Dir, Secrets: n.Secrets, Stat: n.Files.Stat,
		IsWorking: func() bool { return n.unfinishedWork() > 0 },
	})
	n.Maps = &mapfunc.Mesh{
		Resolve: n.Cluster.ResolveFunc, Open: n.Calls.OpenMap, RemoteSlots: n.Calls.RemoteSlots, CheckAncestors: n.Calls.CheckAncestors,
		Submit: n.Submit.Submit, Jobs: n.Jobs, Group: n.Group, Scratch: c.Path(ScratchDir), Logger: c.Logger,
	}
	n.Durable = &durable.Service{
		Cluster: n.Cluster, Content: n.Content, Keys: n.Keys, Submitter: n.Submit, Jobs: n.Jobs, Maps: n.Maps, Group: n.Group,
	}
	n.Activity = activity.New(activity.Config{
		Cluster: n.Cluster, Pools: n.Calls.Pools, FailedPools: n.Calls.FailedPools, Recorder: n.Usage, BusySlots: n.Engine.BusySlots,
	})
	return nil
}
