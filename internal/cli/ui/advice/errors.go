// Package advice tells the user what to do about an error. [PrintError] prints an error with its
// hint, [Hint] chooses the hint, and the other functions attach more specific advice.
//
// The functions are safe for concurrent use.
package advice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// PrintError prints any note on what a job lacked, then err, and then its one hint.
func PrintError(w io.Writer, home config.Home, err error) {
	if failed, ok := errors.AsType[*leftOutError](err); ok {
		notice.PrintLeftOut(w, failed.left)
	}
	if err == nil || errors.As(err, new(*clierr.PrintedError)) {
		return
	}
	text, hint := err.Error(), Hint(home, err)
	var given *cause.HintError
	if none, ok := errors.AsType[*localapi.NotRunningError](err); ok { // drop its built-in hint, which lacks --dir
		text = "no node is running in " + none.Dir
		if datadir.IsBackup(none.Dir) {
			text = none.Dir + " is a backup, and no node is running in it"
		}
	}
	fmt.Fprintln(w, "meshnode: "+errorText(errors.New(text), render.IsTerminal(w)))
	if elsewhere := errors.As(err, &given) && given.Remote; !elsewhere && !strings.Contains(hint, home.Command()) { // add this invocation's --dir
		hint = home.Localize(hint)
	}
	if hint != "" {
		fmt.Fprintln(w, "hint: "+hint)
	}
}

// errorText formats an error that may contain untrusted text. On a terminal, the text is escaped
// and continuation lines are indented.
func errorText(err error, onScreen bool) string {
	text := strings.TrimRight(err.Error(), "\n")
	if !onScreen {
		return text
	}
	return strings.TrimPrefix(render.Indent(termtext.Escape(text)), "  ")
}

// Hint returns advice for err, or "" if the error needs no hint.
func Hint(home config.Home, err error) string {
	if home.Temporary != "" {
		return temporaryHint(err, nodeHint(config.Home{Dir: home.Temporary}, err))
	}
	return nodeHint(home, err)
}

// nodeHint returns advice for err that assumes a node which outlives the command.
func nodeHint(home config.Home, err error) string {
	var given *cause.HintError
	var wrong *clierr.UsageError
	var none *localapi.NotRunningError
	var silent *localapi.SilentError
	switch {
	case errors.As(err, &none) && datadir.IsBackup(none.Dir): // any other hint would lead to a start there
		return datadir.RestoreHint
	case errors.As(err, &given):
		return given.Hint
	case errors.As(err, &wrong):
		return "see: " + wrong.Command + " --help"
	case errors.As(err, &none):
		if out := mesh.RemovalOf(none.Dir); out != nil {
			return out.Error() + "; " + Rejoin(none.Dir)
		}
		return "start one with: " + home.Command() + " start"
	case errors.Is(err, localapi.ErrForbidden):
		return "run this command as the user who runs the node, or choose another node with --dir"
	case errors.Is(err, localapi.ErrNoEntry):
		return "run this command as the user who runs the node; if that is you, " +
			"check the permissions with ls -ld DIRECTORY and fix them with chmod u+rwx DIRECTORY"
	case errors.As(err, &silent):
		return Unresponsive(silent)
	case errors.Is(err, route.ErrStopping), errors.Is(err, localapi.ErrGone):
		return "accepted jobs continue; if the node was only restarting, repeat the command; otherwise use any other node, or start this one with: " + home.Command() + " start"
	case errors.Is(err, route.ErrOldNode):
		return "to update the node, run " + home.Command() + " stop, keep a copy of its directory, " +
			"and start it with the same flags as before; accepted jobs continue"
	case errors.Is(err, api.ErrUnknownJob):
		return "list the jobs with: " + home.Command() + " job ls"
	case errors.Is(err, protocol.ErrNotAdmin):
		return "run this command on a node with the admin role; " +
			"a node has the roles of the token that it joined with (meshnode invite --roles submit,work,store,admin)"
	case errors.Is(err, api.ErrNotSubmitter):
		return "run this command on a node of the job's owner, or on one with the admin role"
	case MissingRole(err) != "":
		return MissingRole(err)
	case errors.Is(err, api.ErrNotFinished):
		return "wait for it with: " + home.Command() + " job wait JOB"
	case errors.Is(err, api.ErrDiskFull):
		return "see what uses the space with: " + home.Command() + " df; free it with rm --permanent PATH, unpin CID or job rm JOB, and then gc --all" + nodesWithRoom(home)
	case errors.Is(err, api.ErrNoIPFS):
		return "start the node with --ipfs-swarm-key and the private IPFS network's swarm.key file"
	case errors.Is(err, api.ErrNoIPFSPeer):
		return "connect to a running IPFS node with --from ADDRESS or: meshnode ipfs connect ADDRESS; " +
			"ipfs id prints its addresses, and it needs the same swarm key"
	case errors.Is(err, api.ErrNotOnIPFS):
		return "name an IPFS node that has all the blocks with --from ADDRESS (ipfs id prints its addresses), or increase --wait"
	case errors.Is(err, api.ErrForeign):
		return ForeignContent
	case errors.Is(err, api.ErrNotPublished):
		return "list the published content with: meshnode ipfs ls"
	case errors.Is(err, api.ErrUnreachable):
		return "start or reconnect the offline nodes (see: " + home.Command() +
			" peer ls); if one is lost permanently, remove it with: " + home.Command() + " member remove NAME"
	case errors.Is(err, api.ErrMaybe):
		return "look at the current value before you repeat the command; to find the nodes that are slow or offline, run: " + home.Command() + " peer ls"
	case errors.Is(err, api.ErrNotFound):
		return "the nodes that hold it may be offline, or their copies may be damaged; see: " + home.Command() + " peer ls"
	case errors.Is(err, syscall.ENOSPC):
		return "free some space and try again; no data in the mesh was lost"
	case errors.Is(err, api.ErrJobFailed):
		return "see what happened with: meshnode job status JOB, and: meshnode job logs JOB"
	case errors.Is(err, fs.ErrPermission):
		return "the node also reads and writes these files, so its user needs permission too"
	case errors.Is(err, cause.ErrCompile):
		return "fix the program; it must compile as a single file with: GOOS=wasip1 GOARCH=wasm go build FILE"
	case errors.Is(err, cause.ErrBadModule):
		return "programs must be WASI preview 1 modules; for Go, build with: GOOS=wasip1 GOARCH=wasm go build"
	case errors.Is(err, cause.ErrNoSecret):
		return "each node has its own secrets; store one here with: meshnode secret set NAME"
	case errors.Is(err, api.ErrInput):
		return "check the command's arguments; see its --help"
	case errors.Is(err, protocol.ErrCID):
		return "a CID looks like bafkrei... or bafybei...; meshnode add PATH prints one"
	}
	return ""
}

// Listen adds a hint to the error of listening on the address of a flag. The argument anyPort says how to
// get a free port.
func Listen(err error, flag, anyPort string) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return cause.WithHint(err, "choose another port with "+flag+", "+anyPort)
	case errors.Is(err, syscall.EACCES):
		return cause.WithHint(err, "choose a port above 1023 with "+flag)
	}
	return err
}

// Unresponsive returns advice for a node whose process does not respond.
func Unresponsive(e *localapi.SilentError) string {
	pid := "PID"
	if e.PID != 0 {
		pid = strconv.Itoa(e.PID)
	}
	return fmt.Sprintf("if it was suspended (Ctrl-Z), resume it with: kill -CONT %s; if it hangs, "+
		"run kill -9 %s, which loses no data, and restart it. Accepted jobs continue on the other nodes", pid, pid)
}

// nodesWithRoom returns the end of a hint, which names the nodes with the most free disk space.
func nodesWithRoom(home config.Home) string {
	c, err := home.Dial()
	if err != nil {
		return ""
	}
	defer c.Close()
	peers, err := c.Peers(context.Background())
	if err != nil {
		return ""
	}
	peers = slices.DeleteFunc(peers, func(p api.Peer) bool { return p.Self || p.State != api.Alive || p.FreeDisk < minSuggestedRoom })
	slices.SortStableFunc(peers, func(p, q api.Peer) int { return cmp.Compare(q.FreeDisk, p.FreeDisk) })
	var names []string
	for _, p := range peers[:min(len(peers), 3)] {
		names = append(names, fmt.Sprintf("%s (%s)", termtext.Escape(p.Name), quantity.FormatBytes(p.FreeDisk)))
	}
	if len(names) == 0 {
		return ""
	}
	return "; or run the command on a node with room: " + strings.Join(names, ", ")
}

// minSuggestedRoom is the free space that a node needs to be suggested.
const minSuggestedRoom = 64 << 20

// ForeignContent is the hint for IPFS content in a format that the mesh cannot store.
const ForeignContent = "add it again on the IPFS node with: ipfs add -r --cid-version=1 --raw-leaves --chunker=size-1048576 PATH"

// Rejoin returns the hint for a node that was removed from its mesh.
func Rejoin(dir string) string {
	return fmt.Sprintf("ask an admin for a new token (meshnode invite), "+
		"and join as a new node in its own directory (meshnode --dir %s start --join TOKEN)", shellword.Quote(dir+"-2"))
}

// Drain adds a hint to the error of an incomplete drain. The user sees shown, which is err with
// node names.
func Drain(home config.Home, st api.DrainStatus, shown, err error) error {
	if !errors.Is(err, api.ErrNotDrained) {
		return err
	}
	if errors.Is(err, api.ErrNowhere) {
		return cause.WithHint(shown, "start another node first; or stop this one anyway, "+
			"which makes its data unavailable until it restarts: "+home.Command()+" drain --force")
	}
	if errors.Is(err, cause.ErrDrainInterrupted) {
		return cause.WithHint(shown, "see its state with: "+home.Command()+" status")
	}
	if st.Resumed {
		return cause.WithHint(shown, "the node is back in service; free space on the other nodes ("+home.Command()+" df) or add a node, "+
			"then drain again; or leave anyway, with fewer copies: "+home.Command()+" drain --force")
	}
	remedy := "free space on the node that lacks it, or add a node"
	switch {
	case st.Phase == api.DrainTasks && st.Running > 0:
		remedy = "wait for the running tasks, or move them to other nodes with: " + home.Command() + " drain --now"
	case st.Stranded > 0 && st.Short == 0:
		remedy = "start or add a storing node, or end the actors with ray.kill"
	case (st.KeysUnchecked != "" || st.VoteKept != "") && st.Short == 0:
		remedy = "start the nodes that are out of reach, or remove those that will never return (" + home.Command() + " peer ls)"
	}
	return cause.WithHint(shown, remedy+", then drain again; "+
		"or return it to service with: "+home.Command()+" drain --cancel; or leave anyway with: "+home.Command()+" drain --force")
}

// MissingRole returns advice if the node refused a write because it lacks the submit role, and ""
// for any other error.
func MissingRole(err error) string {
	if !errors.Is(err, cause.ErrNoSubmitRole) {
		return ""
	}
	return "run this command on a node with the submit role, or join as a new node with a token that grants it (meshnode invite --roles submit,work,store)"
}
