// Package provision turns another machine into a member of the mesh over SSH. It runs the user's own
// ssh program, so their keys, agent, known hosts and configuration apply.
//
// [Run] may be called concurrently for different machines.
package provision

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

// Options describe the machine and the node to start on it.
type Options struct {
	Destination string   // as ssh takes it, such as USER@HOST
	Binary      string   // the program to copy; the default is this one
	Dir         string   // the node's directory there; the default is ~/.meshnode
	Flags       []string // of meshnode start
	Mesh        string   // the ID of the mesh to join
	// Token returns a token for the node. It is not called if the node is already running.
	Token func(ctx context.Context) (string, error)
	// Connect dials the node at its addresses. It is called if the node cannot reach any member.
	Connect  func(ctx context.Context, addrs []string) error
	Progress io.Writer // also receives the errors and warnings of ssh and the remote commands
}

// Result describes the remote node.
type Result struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Started bool   `json:"started"` // false if it was already running, in which case Flags had no effect
}

// InstallPath is where the program is copied, relative to the remote user's home directory.
const InstallPath = ".local/bin/meshnode"

// The scripts run after preamble, with the node's directory as their first argument. They print their
// findings on marked lines, because a login shell may print text of its own. They stay on one line and
// avoid exclamation marks, for csh.
const (
	preamble = `bin="$HOME/` + InstallPath + `"; if [ -n "$1" ]; then export MESHNODE_DIR="$1"; fi; shift; echo; `
	// statusScript prints nothing after its mark if no node answers.
	statusScript = `printf '` + mark + `status '; "$bin" status --json 2>/dev/null | tr -d '\n'; echo`
	probeScript  = `echo "` + mark + `platform $(uname -sm)"; ` +
		`echo "` + mark + `sum $({ sha256sum <"$bin" || shasum -a 256 <"$bin"; } 2>/dev/null)"; ` + statusScript
	// copyScript replaces the program only with one that is complete and runs.
	copyScript = `new="$bin.$$"; trap 'rm -f "$new"' EXIT; mkdir -p "${bin%/*}" && cat >"$new" && [ $(wc -c <"$new") -eq "$1" ] && ` +
		`chmod 755 "$new" && "$new" version >/dev/null && mv -f "$new" "$bin" || exit 1; ` + statusScript
	startScript = reportVariable + `=1 "$bin" start --detach --join=- "$@" || exit; ` + statusScript
)

// Run copies the program to the machine unless it is there, and starts a node that joins the mesh. It
// leaves a node that is already running alone.
func Run(ctx context.Context, o Options) (Result, error) {
	program, err := openProgram(o.Binary)
	if err != nil {
		return Result{}, err
	}
	defer program.file.Close()
	found, err := o.ssh(ctx, "inspecting the machine", nil, io.Discard, probeScript)
	if err != nil {
		return Result{}, err
	}
	if sum, _, _ := strings.Cut(found["sum"], " "); found["status"] == "" && sum != program.sum {
		if err := program.runsOn(o.Destination, found["platform"]); err != nil {
			return Result{}, err
		}
		fmt.Fprintf(o.Progress, "copying meshnode (%s) to %s:%s\n", quantity.FormatBytes(program.size), o.Destination, InstallPath)
		content := io.NewSectionReader(program.file, 0, program.size)
		if found, err = o.ssh(ctx, "copying meshnode", content, io.Discard, copyScript, fmt.Sprint(program.size)); err != nil {
			return Result{}, err
		}
	}
	if found["status"] != "" {
		return o.result(found["status"], false)
	}
	token, err := o.Token(ctx)
	if err != nil {
		return Result{}, err
	}
	fmt.Fprintf(o.Progress, "starting a node on %s\n", o.Destination)
	if found, err = o.start(ctx, token); err != nil {
		return Result{}, err
	}
	return o.result(found["status"], true)
}

// result interprets the output of meshnode status --json.
func (o *Options) result(status string, started bool) (Result, error) {
	var st api.Status
	if err := json.Unmarshal([]byte(status), &st); err != nil {
		err = fmt.Errorf("the node on %s did not report its status: %w", o.Destination, err)
		return Result{}, cause.WithRemoteHint(err, "run this there: ~/"+InstallPath+" doctor")
	}
	if st.Mesh != o.Mesh {
		err := fmt.Errorf("%s already runs a node of another mesh in %s", o.Destination, st.Dir)
		return Result{}, cause.WithHint(err, "stop that node, or start a second one with --remote-dir DIR")
	}
	return Result{ID: st.ID.String(), Name: st.Name, Started: started}, nil
}
