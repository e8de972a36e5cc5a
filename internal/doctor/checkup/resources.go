package checkup

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/meshnode/meshnode/internal/doctor/machine"
	"github.com/meshnode/meshnode/internal/exec/gpu"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// Resources describes what the node offers to tasks and what the machine has. Zero means unknown or
// unlimited.
type Resources struct {
	Slots    int
	Cores    int
	Promised int64 // total bytes of memory that tasks may reserve
	Memory   int64 // bytes of physical memory
	Group    machine.Group
}

// slots compares the number of slots with the available cores.
func slots(p Resources) []Finding {
	cores, what := float64(p.Cores), count(p.Cores, "core")
	if p.Group.Cores > 0 && p.Group.Cores < cores {
		cores, what = p.Group.Cores, fmt.Sprintf("the %.1f cores that its cgroup allows", p.Group.Cores)
	}
	if p.Cores > 0 && float64(p.Slots) > math.Ceil(cores) {
		return []Finding{problem("slots", Warn, fmt.Sprintf("%s on %s: tasks compete for CPU and may delay the node's replies", count(p.Slots, "slot"), what),
			fmt.Sprintf("restart this node with --slots %d, unless its tasks mostly wait", int(math.Max(1, math.Floor(cores)))))}
	}
	return []Finding{ok("slots", "%s on %s", count(p.Slots, "slot"), what)}
}

// memory compares the memory that tasks may reserve with the available memory.
func memory(p Resources) []Finding {
	have, what := p.Memory, "the machine has"
	if p.Group.Memory > 0 && (have == 0 || p.Group.Memory < have) {
		have, what = p.Group.Memory, "its cgroup allows"
	}
	switch {
	case have == 0:
		return []Finding{ok("memory", "tasks may reserve %s; the machine's total memory is unknown", quantity.FormatBytes(p.Promised))}
	case p.Promised > have:
		return []Finding{problem("memory", Warn, fmt.Sprintf("tasks may reserve %s, but %s %s: the system may kill the node if they use it all",
			quantity.FormatBytes(p.Promised), what, quantity.FormatBytes(have)),
			fmt.Sprintf("restart this node with --task-memory %dMiB", have>>20))}
	}
	return []Finding{ok("memory", "tasks may reserve %s; %s %s", quantity.FormatBytes(p.Promised), what, quantity.FormatBytes(have))}
}

// gpus lists the GPUs that tasks may reserve. A machine without any has no finding.
func gpus(offered []protocol.GPU, err error) (out []Finding) {
	if len(offered) > 0 {
		out = append(out, ok("GPUs", "tasks may reserve %s: %s", count(len(offered), "GPU"), strings.Join(gpu.IDs(offered), ", ")))
	}
	if err != nil {
		out = append(out, problem("GPUs", Warn, "the node does not offer all of its GPUs: "+strings.ReplaceAll(err.Error(), "\n", "; "),
			"check nvidia-smi and CUDA_VISIBLE_DEVICES, and restart this node"))
	}
	return out
}

// sandbox reports how programs are isolated, and which kernel features are available for that.
func sandbox(exec bool, g subprocess.Guards, layers []machine.Layer) []Finding {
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
	return append(out, kernel(layers))
}

// kernel lists the available isolation features. Only --sandbox needs some of them, and it checks
// for itself, so a missing one is not a problem.
func kernel(layers []machine.Layer) Finding {
	var works, lacks, spaces []string
	for _, l := range layers {
		kind, space := strings.CutSuffix(l.Name, " namespaces")
		switch {
		case l.Works && space:
			spaces = append(spaces, kind)
		case l.Works && l.Text != "":
			works = append(works, l.Name+" ("+l.Text+")")
		case l.Works:
			works = append(works, l.Name)
		default:
			lacks = append(lacks, l.Name+" ("+l.Text+")")
		}
	}
	if len(spaces) > 0 {
		works = append([]string{"namespaces (" + strings.Join(spaces, ", ") + ")"}, works...)
	}
	text := "isolation features available: " + cmp.Or(strings.Join(works, ", "), "none")
	if len(lacks) > 0 {
		text += "; unavailable: " + strings.Join(lacks, ", ")
	}
	return ok("kernel", "%s", text)
}

// Sandbox describes how a node confines native commands.
type Sandbox tenant.Description

// findings describes what commands can reach. A nil s has no findings.
func (s *Sandbox) findings() []Finding {
	if s == nil {
		return nil
	}
	details := "they have no network"
	if s.Network {
		details = "they may use the network on request, including this machine's ports"
	}
	if len(s.Read) > 0 {
		details += "; they may also read " + strings.Join(s.Read, ", ")
	}
	if len(s.Write) > 0 {
		details += "; they may also write " + strings.Join(s.Write, ", ")
	}
	out := []Finding{ok("sandbox", "commands run in a sandbox (Landlock version %d, seccomp); %s", s.ABI, details)}
	if s.Root && len(s.Write) > 0 {
		out = append(out, problem("sandbox", Warn, "the node runs as root, so a command can leave set-user-ID root programs in the writable paths",
			"run the node as another user, or mount those paths with nosuid"))
	}
	return out
}
