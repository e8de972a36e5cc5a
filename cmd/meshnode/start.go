package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/node/provision"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/ipfs/gateway"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// startOptions are the flags of start.
type startOptions struct {
	daemon.Options
	joinFile     string // file that contains the token
	detach       bool
	checkOnly    bool
	startTimeout time.Duration
	sandbox      sandboxOptions
}

func newStart(a *app) *cobra.Command {
	o := &startOptions{}
	cmd := a.define(command{
		use:   "start",
		short: "Run a node on this machine, in a new mesh or an existing one",
		long: `Run a node, in the foreground unless you pass --detach.

The first start creates a private mesh, or joins one with --join; later starts return to
it. Ctrl-C or meshnode stop hands the node's work and data to others and stops it. Flags
that describe the node are saved in config.yaml, but flags that grant access, such as
--sandbox, apply to one start only. See docs/reference/configuration.md.

` + execWarning,
		example: `# Create a mesh, or return to it, and run members' commands in a sandbox.
meshnode start --detach --sandbox
# Join a mesh with a token from meshnode invite.
meshnode start --detach --sandbox --join TOKEN --name kitchen
# Join without exposing the token in the process list or shell history.
ssh kitchen meshnode invite | meshnode start --join -
# Offer a label, memory and licenses that jobs can require. GPUs are detected.
meshnode start --label zone=attic --task-memory 24GiB --resource license=2
# Run a second node on this machine.
meshnode --dir /tmp/b start --join TOKEN`,
		flagGroups: nodeGroups("detach"),
		check:      o.check,
		run:        o.run,
	})
	o.addStartFlags(cmd)
	return cmd
}

// addStartFlags adds all flags of start, including those that a service lacks.
func (o *startOptions) addStartFlags(cmd *cobra.Command) {
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&o.detach, "detach", false, "run in the background, and return when the node is ready")
	config.MarkCommandLineOnly(cmd.Flags(), "detach") // a service manager needs the node in the foreground
	cmd.Flags().BoolVar(&o.checkOnly, daemon.CheckFlag, false, "")
	config.MarkCommandLineOnly(cmd.Flags(), daemon.CheckFlag)
	_ = cmd.Flags().MarkHidden(daemon.CheckFlag) // fails only for an unknown flag
}

func (o *startOptions) run(x *invocation) error {
	if o.checkOnly {
		return o.checkRestart(x)
	}

	daemon.CatchBrokenPipes()
	ready := daemon.ReadyPipe()
	inherited, err := daemon.Inherit(x.Home)
	defer inherited.FallBackOnPanic()
	if previous := inherited.PreviousSettings(); previous != nil {
		err = o.loadPrevious(x, previous)
	} else if err == nil {
		err = o.load(x, inherited != nil)
	}

	ctx, end := untilHangup(x.ctx)
	defer end()
	if err == nil && o.detach {
		return o.startDetached(ctx, x.Home, o.Given, os.Stdout) // the node records its own exit
	}
	if err == nil {
		o.Ready = ready
		o.Inherited = inherited
		o.Unadmitted = provision.Reporter(x.out)
		err = daemon.Run(ctx, x.Home, &o.Options, x.out)
	}
	if err != nil && ctx.Err() == nil {
		err = inherited.FallBack(err)
	}
	daemon.RecordExit(x.Home, err)
	return err
}

// checkRestart makes the checks of a start, for the running node that is about to execute this program.
func (o *startOptions) checkRestart(x *invocation) error {
	x.stderr = io.Discard // the node takes the first line for the error
	if err := o.load(x, true); err != nil {
		return err
	}
	if err := daemon.Check(x.ctx, x.Home, &o.Options); err != nil {
		return err
	}
	return x.println(strconv.Itoa(handover.Format))
}

// addFlags adds the flags of start to cmd. A flag that takes a path must be marked as such, so that a
// service gets it as an absolute one.
func (o *startOptions) addFlags(cmd *cobra.Command) {
	o.LogLevel = slog.LevelWarn
	f := cmd.Flags()
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "store-limit" {
			name = "store-quota"
		}
		return pflag.NormalizedName(name)
	})
	f.StringVar(&o.Config.Join, "join", "", "join a mesh with this `TOKEN` from meshnode invite, or - to read it from standard input")
	f.StringVar(&o.joinFile, "join-file", "", "file that contains the token; keep it private (chmod 600)")
	f.StringVar(&o.Config.Name, "name", "", "display name of this node (default: the host name)")
	f.StringVar(&o.Config.Region, "region", "",
		"region to join, with at most "+strconv.Itoa(protocol.MaxRegionMembers)+" nodes (default: the previous one, or the inviter's)")
	f.StringArrayVar(&o.Config.Listen, "listen", nil, "multiaddr to listen on; may be repeated (default: one port on all IPv4 and IPv6 addresses)")
	f.StringArrayVar(&o.Config.Announce, "announce", nil, "public address of this node, such as 203.0.113.7:4001, if it is not a local one; may be repeated")
	f.IntVar(&o.Config.Slots, "slots", 0, "number of tasks to run at once (default: the number of cores)")
	f.Var(flagvalue.Size(&o.Memory), "task-memory", "total memory of all tasks and pool workers (default: the machine's or the container's)")
	f.Var(flagvalue.Size(&o.Config.TaskDisk), "task-disk", "maximum size of one task's directory (default: half of the free disk space)")
	f.Var((*flagvalue.Amounts)(&o.Config.Resources), "resource", "units of a named resource that tasks can reserve, such as license=2; may be repeated")
	f.StringArrayVar(&o.Config.Labels, "label", nil, "label that jobs can require, NAME or NAME=VALUE; may be repeated")
	f.BoolVar(&o.Config.AllowExec, "allow-exec", false, "let members run native commands here, without a sandbox")
	o.sandbox.register(f)
	f.BoolVar(&o.Config.NoAccess, "no-access", false, "refuse shells, sessions and forwarded ports in this node's tasks")
	f.StringArrayVar(&o.Config.Bootstrap, "bootstrap", nil, "additional member address to dial and remember, ending in /p2p/ID; may be repeated")
	f.BoolVar(&o.Config.NoNAT, "no-nat", false, "disable reachability probes, port mapping and hole punching")
	f.BoolVar(&o.Config.NoRelay, "no-relay", false, "do not act as a relay or use one")
	f.BoolVar(&o.Config.MDNS, "mdns", false, "discover members on the local network")
	f.DurationVar(&o.StopTimeout, "stop-timeout", daemon.DefaultStopTimeout,
		"time allowed for scripts to exit and for handing over data after Ctrl-C or meshnode stop; 0 stops at once")
	f.Var(flagvalue.Size(&o.Config.Quota), "store-quota", "maximum size of the block store; alias --store-limit (default: the free disk space)")
	f.Var(flagvalue.Size(&o.Config.SpreadAbove), "spread-above", "spread larger files that are written through this node (default: only those that do not fit whole)")
	f.StringVar(&o.Gateway, "gateway", "", "serve content and metrics over HTTP on this loopback address, such as 127.0.0.1:8080")
	f.StringArrayVar(&o.Forwards, "forward", nil, "keep a forward open, given as 'JOB LOCAL:PORT' like those of meshnode forward; may be repeated")
	f.StringVar(&o.Config.SwarmKey, "ipfs-swarm-key", "", "swarm.key file of a private IPFS network to join")
	f.StringVar(&o.Config.IPFSListen, "ipfs-listen", "", "multiaddr to listen on for IPFS nodes (default /ip4/127.0.0.1/tcp/0)")
	f.Var(flagvalue.LogLevel(&o.LogLevel), "log-level", "log level: debug, info, warn or error (default warn)")
	f.StringVar(&o.Config.OnEvent, "on-event", "", "shell command run in the node's directory with each event as JSON input; keep it in config.yaml")
	f.BoolVar(&o.Config.WhenIdle, "when-idle", false, "pause while other programs need the CPU or the machine is on battery power")
	f.BoolVar(&o.Config.Portable, "portable", false, "this machine may sleep or leave, so prefer others for data and long runs (default: if it has a battery)")
	o.backgroundFlags(cmd)
	for _, name := range []string{"join-file", "ipfs-swarm-key", "log-file", "sandbox-read", "sandbox-write"} {
		_ = cmd.MarkFlagFilename(name) // fails only for an unknown flag
	}
}

// execWarning is the security note in the help of commands that run native programs.
const execWarning = `Native (exec) commands run only on nodes with --sandbox, which confines them, or with
--allow-exec, which is NOT a sandbox: it gives them all rights of the node's user.`

// check validates the flags.
func (o *startOptions) check(x *invocation) error {
	c := &o.Config
	given := func(flag string, err error) error {
		if err == nil || !x.changed(flag) {
			return nil
		}
		return fmt.Errorf("--%s: %w", flag, err)
	}
	switch {
	case x.changed("slots") && c.Slots < 1:
		return fmt.Errorf("--slots must be positive, not %d", c.Slots)
	case c.Slots > protocol.MaxCores:
		return fmt.Errorf("--slots must be at most %d, not %d", protocol.MaxCores, c.Slots)
	case x.changed("join") && strings.TrimSpace(c.Join) == "":
		return errors.New("--join must not be empty")
	case len(c.Name) > maxNodeName:
		return fmt.Errorf("--name must have at most %d bytes, not %d", maxNodeName, len(c.Name))
	case o.StopTimeout < 0 || o.StopTimeout > daemon.MaxStopTimeout:
		return fmt.Errorf("--stop-timeout must be from 0 to %v, not %v", daemon.MaxStopTimeout, o.StopTimeout)
	case o.startTimeout <= 0:
		return fmt.Errorf("--start-timeout must be positive, not %v", o.startTimeout)
	case len(c.Labels) > protocol.MaxLabels:
		return fmt.Errorf("--label is given %d times, and the limit is %d", len(c.Labels), protocol.MaxLabels)
	case x.changed("ipfs-swarm-key") && c.SwarmKey == "":
		return errors.New("--ipfs-swarm-key must not be empty")
	case x.changed("ipfs-listen") && c.SwarmKey == "":
		return errors.New("--ipfs-listen requires --ipfs-swarm-key FILE")
	}
	return cmp.Or(
		given("region", protocol.CheckRegion(c.Region)),
		given("label", checkEach(c.Labels, node.CheckLabel)),
		checkEach(c.Bootstrap, checkBootstrap),
		given("gateway", gateway.CheckAddress(o.Gateway)),
		given("forward", checkEach(o.Forwards, daemon.CheckForward)),
		given("ipfs-listen", node.CheckListen(c.IPFSListen)),
		given("announce", checkEach(c.Announce, node.CheckAnnounce)),
		cause.WithHint(given("listen", checkEach(c.Listen, node.CheckListen)),
			"--listen takes a local address and a TCP port: --listen /ip4/0.0.0.0/tcp/4001 for all interfaces, "+
				"/ip4/127.0.0.1/tcp/0 for loopback on any free port, or /ip6/::/tcp/4001"),
	)
}

func checkBootstrap(addr string) error {
	if _, err := peer.AddrInfoFromString(addr); err != nil || strings.HasPrefix(addr, "/p2p/") {
		return fmt.Errorf("--bootstrap must be a member's address as meshnode status prints it, "+
			"such as /ip4/192.0.2.7/tcp/4001/p2p/12D3KooW..., not %q", addr)
	}
	return nil
}

// maxNodeName is the maximum length of a node's name, in bytes.
const maxNodeName = 64

// readToken reads the token from standard input or a file, if the flags ask for that.
func (o *startOptions) readToken(x *invocation) error {
	var err error
	switch {
	case o.joinFile != "" && o.Config.Join != "":
		return x.usagef("--join and --join-file cannot be combined")
	case o.joinFile != "":
		o.Config.Join, err = daemon.ReadTokenFile(o.joinFile, x.stderr)
	case strings.TrimSpace(o.Config.Join) == input.Stdin:
		if render.IsTerminal(x.in) {
			fmt.Fprintln(x.stderr, "paste the token and press Enter:")
		}
		if o.Config.Join, err = daemon.ReadToken(x.ctx, x.in); err != nil {
			err = fmt.Errorf("reading the token from standard input: %w", err)
		}
	}
	return cause.WithHint(err, "create a token on a member with: meshnode invite")
}

// sandboxOptions are the flags of start that confine commands.
type sandboxOptions struct {
	enabled bool
	node.Sandbox
}

func (o *sandboxOptions) register(f *pflag.FlagSet) {
	f.BoolVar(&o.enabled, "sandbox", false, "let members run native commands here, confined to their own directories (Linux)")
	f.StringArrayVar(&o.Read, "sandbox-read", nil, "file or directory that sandboxed commands may also read; may be repeated")
	f.StringArrayVar(&o.Write, "sandbox-write", nil, "file or directory that sandboxed commands may also read and write; may be repeated")
	f.BoolVar(&o.Network, "sandbox-network", false, "let sandboxed commands use the network if their job asks with --network")
}

// apply checks the flags, which may come from the configuration file, and adds them to cfg.
func (o *sandboxOptions) apply(cfg *node.Config) error {
	switch {
	case o.enabled && cfg.AllowExec:
		return errors.New("--sandbox and --allow-exec cannot be combined; if config.yaml sets one, turn it off, as in --allow-exec=false")
	case o.enabled:
		cfg.Sandbox = &o.Sandbox
	case len(o.Read) > 0 || len(o.Write) > 0 || o.Network:
		return errors.New("--sandbox-read, --sandbox-write and --sandbox-network require --sandbox")
	}
	return nil
}
