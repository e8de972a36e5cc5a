// Package daemon runs a node as a process, with its local API and optional gateway, and hands its data
// over to other nodes when it is told to stop. [Detach] and [Stop] start and stop such a process from
// another one, and [StartTemporary] starts one that lasts for a single command.
//
// [Run] adjusts the garbage collector and the output of the whole process, so a process should call it
// once.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Options configures the node of a process.
type Options struct {
	Config      node.Config   // Run sets Dir, Memory, Logger and Gateway
	Memory      int64         // limit on task memory; 0 for that of the machine or the cgroup
	HasBattery  bool          // Config.Portable was set because the machine has a battery
	Gateway     string        // address of the HTTP gateway; "" for none
	Forwards    []string      // "JOB LOCAL:PORT" of the forwards to keep open
	StopTimeout time.Duration // time allowed for the handover after a signal
	LogLevel    slog.Level
	Settings    *config.Settings // saved once the node is up; may be nil
	LogFile     string           // replaces standard output and error once the node is up; "" for none
	Ready       *os.File         // from ReadyPipe; written and closed once the node is up
	Inherited   *Inheritance     // from Inherit
	// Given are the flags of the command line, which a restart repeats. Run removes those that it has saved.
	Given config.Arguments
	// Effective are the flags that result in these options without config.yaml, for a restart that falls back.
	Effective []string
	// Unadmitted replaces the warning that a joining node has reached no member. It receives the
	// addresses at which a member can dial the node instead, and may be nil.
	Unadmitted func(addrs []string)
}

// findGPUs sets the GPUs that the node offers. A node that runs commands keeps those from the machine's other nodes.
func (o *Options) findGPUs(ctx context.Context) *gpu.Claims {
	c, claims, detect := &o.Config, &gpu.Claims{}, gpu.Detect
	if c.AllowExec || c.Sandbox != nil {
		detect = claims.Detect
	}
	if c.GPUs, c.GPUError = detect(ctx, os.LookupEnv); c.GPUError != nil {
		c.Logger.Warn("this node cannot offer all of its GPUs", "offered", len(c.GPUs), "error", c.GPUError)
	}
	return claims
}

// CatchBrokenPipes lets a node outlive the reader of its output, as in "start --detach | head -1". While SIGPIPE is
// caught, a write fails instead. Ignoring the signal would also ignore it in the node's tasks.
func CatchBrokenPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// Run runs a node until ctx is done, which is not an error. After a restart it does not return. A failure to print
// never ends the node.
func Run(ctx context.Context, home config.Home, o *Options, out io.Writer) error {
	CatchBrokenPipes()
	if err := o.resolve(home); err != nil {
		return err
	}
	dir := o.Config.Dir
	o.Config.Memory = divideMemory(o.Memory)
	if o.Memory > 0 && o.Memory < 1<<20 {
		fmt.Fprintf(os.Stderr, "meshnode: task-memory is %s, which is too little for most tasks; add a unit, as in 8GiB\n", quantity.Count(int(o.Memory), "byte"))
	}
	o.Config.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: o.LogLevel}))
	if _, err := cgroup.Delegated(); err != nil { // this must precede the first child process
		o.Config.Logger.Warn("cannot use the service's cgroup; the memory of scripts is only sampled", "err", err)
	}
	claims := o.findGPUs(ctx)
	defer claims.Release()
	named := o.Config.Name != ""
	if !named {
		o.Config.Name = savedName(dir, o.Config.Logger)
	}
	if err := awaitVacancy(dir); err != nil {
		return startHint(home, o, err)
	}
	prepared, err := o.prepare(ownPorts{})
	if err != nil {
		return startHint(home, o, err)
	}
	defer prepared.close()
	restarts := newRestarter(o)
	o.Config.Restart = restarts.Link()
	n, err := openNode(o.Config)
	if err != nil {
		return startHint(home, o, err)
	}
	restarts.node = n
	isWorker := func(m node.Admission) bool { return m.ID == n.ID() && slices.Contains(m.Roles, protocol.RoleWork) }
	if !slices.ContainsFunc(n.Admitted(), isWorker) {
		claims.Release()
	}
	if named {
		if err := storage.ReplaceFile(filepath.Join(dir, nameFile), []byte(o.Config.Name), true); err != nil {
			return errors.Join(fmt.Errorf("saving the node's name: %w", err), n.Close())
		}
	}
	process, err := lockProcess(dir, o.StopTimeout)
	if err != nil {
		return startHint(home, o, errors.Join(err, n.Close()))
	}
	chores, stopChores := context.WithCancel(ctx)
	defer stopChores()
	go trimWhenIdle(chores)
	ended := make(chan error, 1)
	go func() {
		defer o.Inherited.FallBackOnPanic()
		next, err := serve(ctx, restarts, prepared, process, func() {
			printBanner(out, home, n, o, process.forwards())
			o.leaveTerminal(chores, prepared.log)
		})
		err = errors.Join(err, n.Close())
		if next != nil && ctx.Err() == nil {
			if err != nil {
				o.Config.Logger.Warn("the node did not close cleanly before its restart", "err", err)
			}
			err = next.executeOrReturn(dir)
		}
		ended <- err
	}()
	select {
	case err = <-ended:
	case <-ctx.Done():
		process.update(func(p *Process) { p.Stopping = true })
		err = awaitExit(ended, o.StopTimeout)
	}
	if err != nil && !(ctx.Err() != nil && errors.Is(err, context.Canceled)) {
		process.update(func(p *Process) { p.Error = err.Error() })
		return startHint(home, o, err)
	}
	if ctx.Err() != nil {
		fmt.Fprintln(os.Stderr, termtext.Printable(o.Config.Name)+" "+exitText(n))
	}
	return nil
}

// noteStarted records that the node has started. A restart no longer falls back.
func (o *Options) noteStarted() {
	o.Inherited.settle()
	if o.Settings != nil && o.Settings.Save(os.Stderr) {
		o.Given = o.Given.Without(config.SavedFlags()...)
	}
	if err := checkup.ClearLastError(o.Config.Dir); err != nil {
		o.Config.Logger.Warn("failed to clear the previous exit error; doctor will still report it", "err", err)
	}
}

// leaveTerminal switches to the log, if there is one, and lets a waiting Detach return. The log is
// rotated until ctx is done.
func (o *Options) leaveTerminal(ctx context.Context, log *logFile) {
	if log != nil {
		if err := log.redirect(); err != nil {
			o.Config.Logger.Warn("the node's output does not reach its log", "err", err)
		}
		fmt.Fprintf(os.Stderr, "%s: %s is up as process %d, version %s\n",
			time.Now().Format(time.RFC3339), termtext.Printable(o.Config.Name), os.Getpid(), api.Version)
		go log.run(ctx)
	}
	if o.Ready != nil {
		_, _ = o.Ready.Write([]byte{1}) // the node outlives a command that was killed
		_ = o.Ready.Close()
	}
}

// divideMemory tunes the garbage collector for Options.Memory, and returns the memory for tasks.
func divideMemory(given int64) int64 {
	if given != 0 {
		debug.SetMemoryLimit(heapLimit(given))
		return given
	}

	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	group := cgroup.OwnLimits()
	if group.Memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapLimit(group.Memory))
	}
	return machine.TaskMemory(group, machine.Memory()) // 0 if unknown, which selects the node's default
}

// heapLimit returns the part of a node's memory that its heap may take, including garbage.
func heapLimit(memory int64) int64 {
	reserve := max(memory/5, programMemory)
	return max(memory-reserve, minMemoryLimit)
}

// programMemory is about how much of the program's file is resident in a busy node.
const programMemory = 48 << 20

// minMemoryLimit is the memory that an idle node needs. A lower limit would only cause constant
// garbage collection.
const minMemoryLimit = 64 << 20

// gcPercent is the default GOGC. A node's live heap is small, and at Go's default of 100 a busy node
// spent an eighth of its time on garbage collection.
const gcPercent = 200

// nameFile stores the name that the node was last given.
const nameFile = "name"

// savedName returns the saved name. It falls back to the host name if the file is missing or
// damaged, which must not prevent a start.
func savedName(dir string, log *slog.Logger) string {
	path := filepath.Join(dir, nameFile)
	name, err := os.ReadFile(path)
	valid := len(name) > 0 && utf8.Valid(name) && termtext.Printable(string(name)) == string(name)
	switch {
	case err == nil && valid:
		return string(name)
	case err == nil:
		err = fmt.Errorf("invalid name %.64q", name)
	}
	host, _ := os.Hostname() // an empty name is valid
	if !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot read the node's name; using the host name until --name is given", "path", path, "err", err)
	}
	return host
}

// serve runs the node and, once it is ready, its local API and gateway. It returns when ctx is done,
// one of them fails, or the node is to restart. It records the wait for admission and the outcome of the handover
// in process.
func serve(ctx context.Context, restarts *restarter, prepared *preparation, process *processLock, announce func()) (next *successor, _ error) {
	n, o := restarts.node, restarts.options
	cfg := &o.Config
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	ran := make(chan error, 1)
	prepared.releasePorts()
	go func() {
		defer o.Inherited.FallBackOnPanic()
		ran <- n.Run(life)
	}()
	stopReporting := o.reportJoining(life, n, process)
	defer stopReporting()
	select {
	case err := <-ran:
		return nil, err
	case <-ctx.Done():
		cancel()
		return nil, <-ran
	case <-n.Ready():
		stopReporting()
	}
	server, err := nodeapi.Listen(n, cfg.Dir, cfg.Logger, restarts.register)
	if err != nil {
		cancel()
		return nil, errors.Join(err, <-ran)
	}
	client, err := localapi.Dial(cfg.Dir) // for the forwards
	if err != nil {
		cancel()
		return nil, errors.Join(err, server.Close(), <-ran)
	}
	defer client.Close()

	o.noteStarted() // no step after this one may fail the start
	stopAdopting := lifetime.Start(life, func(ctx context.Context) { restarts.adopt(ctx, process) })
	defer stopAdopting()
	served := make(chan error, 1)
	go func() { served <- serveWithGateway(life, server, prepared.gateway, n, cfg.Logger) }()
	logging := make(chan struct{})
	stopForwards := o.keepForwards(ctx, client, process, logging)
	defer stopForwards()
	announce()
	close(logging)

	select {
	case err = <-ran:
		ran <- nil
	case err = <-served:
		served <- nil
	case next = <-restarts.next:
		err = server.Close()
	case <-ctx.Done():
		err = server.Close() // aborts any drain in progress
		report := io.MultiWriter(process, os.Stderr)
		fmt.Fprint(report, stoppedText(restarts.Tasks(life)))
		HandOver(n, o.StopTimeout, report)
	}
	cancel()
	return next, errors.Join(err, <-served, <-ran, server.Close())
}

// lockWait is how long a killed node may still hold its directory lock, while the kernel frees its
// memory.
const lockWait = 2 * time.Second

// openNode calls node.New, and retries while an exiting node holds the directory.
func openNode(cfg node.Config) (*node.Node, error) {
	for began := time.Now(); ; time.Sleep(lockWait / 40) {
		n, err := node.New(cfg)
		if !errors.Is(err, node.ErrInUse) || time.Since(began) >= lockWait {
			return n, err
		}
	}
}
