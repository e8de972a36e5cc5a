package daemon

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// exitText describes the state in which a node stopped.
func exitText(n *node.Node) string {
	select {
	case <-n.Ready():
		return "has left the mesh and will rejoin when it starts again"
	default:
	}
	if len(n.Seeking()) > 0 {
		return "has stopped before a member admitted it; start it again with --join and the token"
	}
	return "has stopped"
}

// CommandsText says how a node runs native commands.
func CommandsText(cfg *node.Config) string {
	text, _ := execMode(cfg)
	return text
}

// Identity returns the facts that identify a node.
func Identity(st node.Status) render.Facts {
	rows := render.Facts{{"peer ID", st.ID.String()}, {"mesh", st.Mesh}, {"region", st.Region}}
	if st.Person != "" {
		rows.Add("owner", st.Person)
	} else if st.AsksFor != "" {
		rows.Add("owner", "none; it asks for "+st.AsksFor+", and meshnode doctor says what is missing")
	}
	rows.Add("address", st.Addrs...)
	return rows
}

// printBanner prints the node's addresses and how to invite other nodes.
func printBanner(w io.Writer, home config.Home, n *node.Node, o *Options, forwards []Forward) {
	st := n.Status()
	may, execFlag := execMode(&o.Config)
	rows := Identity(st)
	if st.Gateway != "" {
		rows.Add("gateway", GatewayURL(st.Gateway))
	}
	rows = append(rows, ForwardFacts(forwards)...)
	rows.Add("home", st.Dir)
	rows.Add("tasks", quantity.Count(st.Slots, "slot")+"; "+may)
	rows.Add("portable", portableText(o))
	if st.Paused != nil {
		rows.Add("paused", "accepts no work "+st.Paused.String())
	}
	rows.Add("log", o.LogFile)
	if o.Ready != nil {
		rows.Add("process", fmt.Sprintf("%d, in the background; stop it with: %s stop", os.Getpid(), home.Command()))
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s is up\n", termtext.Printable(st.Name))
	_ = render.Table(&b, rows) // a strings.Builder takes everything
	if n.ForsookMesh() {
		b.WriteString("The mesh that this node had created was discarded: it had no other members and no data.\n")
	}
	if slices.Contains(st.Roles, protocol.RoleAdmin) { // other nodes cannot invite
		b.WriteString(inviteText(home.Command(), execFlag))
	}
	_, _ = io.WriteString(w, b.String()) // the terminal may have gone
}

// portableText says why a node is portable, or returns "".
func portableText(o *Options) string {
	switch {
	case o.HasBattery:
		return "yes, because this machine has a battery; if it is always on, start with --portable=false"
	case o.Config.Portable:
		return "yes; the mesh prefers stationary nodes for data and long runs"
	}
	return ""
}

// inviteText explains how to add a machine. If this node allows native commands, the suggested
// command allows them too, because the new node would otherwise run no commands or Python workers.
func inviteText(command, execFlag string) string {
	start := "meshnode start --join TOKEN" + execFlag
	return fmt.Sprintf(`
To add another machine, run here:   %s invite
and on the other machine:           %s
`, command, start)
}

// startHint adds a hint to an error from starting or running a node.
func startHint(home config.Home, o *Options, err error) error {
	var removed *node.RemovedError
	var file *node.FileError
	switch {
	case errors.As(err, new(*cause.HintError)): // its source knows best
		return err
	case errors.As(err, &file):
		return cause.WithHint(err, file.Hint)
	case errors.Is(err, node.ErrNoSandbox):
		return cause.WithHint(err, "without --sandbox, the node runs WebAssembly and built-in jobs only; "+
			"if you trust every member with your account, use --allow-exec instead")
	case errors.Is(err, node.ErrSandboxPath):
		return cause.WithHint(err, "give --sandbox-read and --sandbox-write existing paths outside "+o.Config.Dir)
	case errors.As(err, new(*node.TakenError)):
		return cause.WithHint(err, fmt.Sprintf("keep that node and join with a second one in its own directory (meshnode --dir %s "+
			"start --join TOKEN); or, if you no longer need anything in %s, move it away and repeat this command",
			shellword.Quote(o.Config.Dir+"-2"), o.Config.Dir))
	case errors.As(err, &removed) && removed.Subject == removed.Node:
		return clierr.WithStatus(cause.WithHint(err, advice.Rejoin(o.Config.Dir)), clierr.StatusRemoved)
	case errors.Is(err, node.ErrRemoved):
		hint := "ask another admin for a new token (meshnode invite), and start again with --join TOKEN"
		return clierr.WithStatus(cause.WithHint(err, hint), clierr.StatusRemoved)
	case errors.Is(err, node.ErrInUse) && o.Config.Join != "":
		return cause.WithHint(err, "to make that node join, stop it ("+home.Command()+
			" stop) and repeat this command; or join with a second node in another --dir")
	case errors.Is(err, node.ErrInUse) && (o.Config.AllowExec || o.Config.Sandbox != nil):
		return cause.WithHint(err, "if that node refuses native commands, stop it ("+home.Command()+
			" stop) and repeat this command; or start a second node with another --dir")
	case errors.Is(err, node.ErrInUse):
		return cause.WithHint(err, "talk to it with: "+home.Command()+" status; or start a second node with another --dir")
	case errors.Is(err, storage.ErrDamaged):
		return cause.WithHint(err, "rebuild the database with: "+home.Command()+" check; then start the node, and it fetches missing data from other nodes")
	case errors.Is(err, node.ErrNoToken):
		return cause.WithHint(err, "ask a member for a token (meshnode invite) and start with --join TOKEN; or omit --bootstrap to create a new mesh")
	case errors.Is(err, node.ErrSwarmKey), errors.Is(err, node.ErrSwarmKeyFile):
		return cause.WithHint(err, "pass the private network's swarm.key file, as in: --ipfs-swarm-key ~/.ipfs/swarm.key")
	case errors.Is(err, node.ErrIPFSListen):
		return cause.WithHint(err, "choose another address with --ipfs-listen, or any free port of this machine with --ipfs-listen /ip4/127.0.0.1/tcp/0")
	case errors.Is(err, syscall.EADDRINUSE):
		return cause.WithHint(err, "choose another port, or any free one with --listen "+anyPort(o.Config.Listen))
	case errors.Is(err, syscall.ENOTDIR):
		return cause.WithHint(err, "move the file that is in the way of the directory, or choose another directory with --dir")
	case errors.Is(err, syscall.ENOSPC):
		return cause.WithHint(err, "free some space in "+o.Config.Dir+", or choose another disk with --dir")
	case errors.Is(err, os.ErrPermission):
		return cause.WithHint(err, "choose a writable directory with --dir")
	case errors.Is(err, node.ErrRegionFull):
		return cause.WithHint(err, "choose another region, such as --region "+shellword.Quote(o.Config.Region+"2"))
	case errors.Is(err, auth.ErrOlder):
		return cause.WithHint(err, "update the node that created the token, and repeat this command")
	case o.Config.Join != "" && (errors.Is(err, protocol.ErrExpired) || errors.Is(err, auth.ErrUnvouched)):
		return cause.WithHint(err, "compare the clocks of this machine and the one that created the token; "+
			"if both are right, create a new token there (meshnode invite)")
	case errors.Is(err, protocol.ErrToken):
		return cause.WithHint(err, "pass the whole token as one word; if you no longer have it, "+
			"ask a member of the mesh for a fresh token (meshnode invite)")
	case o.Config.Join != "":
		return cause.WithHint(err, "ask a member of the mesh for a fresh token (meshnode invite)")
	}
	return cause.WithHint(err, "see what is wrong with: "+home.Command()+" doctor; for usage, see: meshnode start --help")
}

// RecordExit records the error with which a node exited, for doctor. Doctor detects a locked
// directory and a removed node by itself.
func RecordExit(home config.Home, err error) {
	dir, pathErr := home.Path()
	doctorDetects := errors.Is(err, node.ErrInUse) || errors.Is(err, node.ErrRemoved)
	if err == nil || pathErr != nil || doctorDetects {
		return
	}
	hint := strings.ReplaceAll(advice.Hint(home, err), home.Command()+" ", "meshnode ") // doctor adds its own --dir
	if hint == "" || strings.Contains(hint, "meshnode doctor") {                        // doctor should not recommend itself
		hint = "start it with: meshnode start"
	}
	last := checkup.LastError{At: time.Now(), Text: err.Error(), Hint: hint, NoSandbox: errors.Is(err, node.ErrNoSandbox)}
	// If this write fails, doctor finds the cause when it checks the directory and the disk.
	_ = checkup.SaveLastError(dir, last)
}

// anyPort returns the first listen address with port 0. It keeps the host, so that a hint never
// suggests exposing a loopback node.
func anyPort(listen []string) string {
	if len(listen) > 0 {
		if at, _, tcp := strings.Cut(listen[0], "/tcp/"); tcp {
			return at + "/tcp/0"
		}
	}
	return "/ip4/0.0.0.0/tcp/0"
}

// execMode describes how a node runs native commands, and returns the flag that gives another node
// the same mode.
func execMode(cfg *node.Config) (text, flag string) {
	switch {
	case cfg.Sandbox != nil && cfg.Sandbox.Network:
		return "native commands run in a sandbox, with the network on request", " --sandbox"
	case cfg.Sandbox != nil:
		return "native commands run in a sandbox", " --sandbox"
	case cfg.AllowExec:
		return "native commands are allowed", " --allow-exec"
	}
	return "native commands are refused (--sandbox, --allow-exec)", ""
}
