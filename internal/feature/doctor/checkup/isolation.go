package checkup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// maxClosed limits the programs that cannot run which a finding names, and the findings about them.
const maxClosed = 5

// pathsWidth is the length at which a list of paths continues in another finding.
const pathsWidth = 100

// isolation reports how programs are isolated unless they run in the sandbox.
func isolation(exec bool, g subprocess.Guards) []Finding {
	end := "it exits with the node"
	if !g.DieWithNode {
		end = "on this system it can keep running after the node is killed"
	}
	out := []Finding{ok("sandbox", "wasm runs in wazero's sandbox, in a separate process at lower priority (nice %d); %s", g.Nice, end)}
	if exec {
		out = append(out, problem("sandbox", Warn, "commands are not sandboxed: "+
			"they run with all rights of the user who runs the node, so any member that may submit has all roles of this node",
			"use --allow-exec only if you trust every member to run commands as you; otherwise restart this node with --sandbox instead"))
	}
	return out
}

// kernel reports the result of sandbox.Probe. Only --sandbox needs the layers, and it checks for itself, so
// their absence is not a problem.
func kernel(layers sandbox.Layers, err error) []Finding {
	if err != nil {
		return []Finding{ok("kernel", "--sandbox is not available: %v", err)}
	}
	return []Finding{ok("kernel", "--sandbox can use %v", layers)}
}

// feature reports whether a node that runs commands has an ability, or else why not.
func feature(check, ability string, runsCommands bool, err error) []Finding {
	switch {
	case !runsCommands:
		return nil
	case err != nil:
		return []Finding{problem(check, Warn, fmt.Sprintf("this node cannot %s: %v", ability, err),
			"such jobs need another node, or a restart of this one after the cause is removed")}
	}
	return []Finding{ok(check, "this node can %s", ability)}
}

func mounts(runsCommands bool, err error) []Finding {
	return feature("mounts", "run commands with --mount", runsCommands, err)
}

func images(runsCommands bool, err error) []Finding {
	return feature("images", "run commands with --image", runsCommands, err)
}

func ranks(runsCommands bool, err error) []Finding {
	return feature("ranks", "give the jobs of --nodes a private network", runsCommands, err)
}

// confinement describes what commands in the sandbox can reach. A nil d has no findings.
func confinement(d *sandbox.Description) []Finding {
	if d == nil {
		return nil
	}
	details := "they have no network"
	if d.Network {
		details = "they may use the network on request, including this machine's ports"
	}
	if len(d.Read) > 0 {
		details += "; they may also read " + strings.Join(d.Read, ", ")
	}
	if len(d.Write) > 0 {
		details += "; they may also write " + strings.Join(d.Write, ", ")
	}
	out := []Finding{ok("sandbox", "commands run in a sandbox (%v); %s", d.Layers, details)}
	for i, path := range d.Readable {
		if last := &out[len(out)-1]; i > 0 && len(last.Text)+len(path) < pathsWidth {
			last.Text += " " + path
		} else {
			out = append(out, ok("sandbox", "commands can read %s", path))
		}
	}
	if d.Hidden > 0 {
		out = append(out, ok("sandbox", "the sandbox hides %s inside those paths", count(d.Hidden, "private path")))
	}
	for _, gap := range d.Layers.Gaps() {
		out = append(out, ok("sandbox", "%s", gap))
	}
	byNeed := map[string][]string{}
	for _, c := range d.Closed {
		byNeed[c.Needs] = append(byNeed[c.Needs], c.Program)
	}
	for i, path := range slices.Sorted(maps.Keys(byNeed)) {
		if i == maxClosed {
			return append(out, problem("sandbox", Warn, fmt.Sprintf("other programs on PATH need %s that commands cannot read",
				count(len(byNeed)-i, "more path")), "open the directories that hold them with --sandbox-read"))
		}
		out = append(out, problem("sandbox", Warn,
			"these programs on PATH cannot run in the sandbox: "+quantity.JoinUpTo(byNeed[path], ", ", maxClosed),
			"if members may read all of it, restart this node with --sandbox-read "+shellword.Quote(path)))
	}
	return out
}
