package checkup

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/protocol"
)

// Resources describes what the node offers to tasks and what the machine has. Zero means unknown or
// unlimited.
type Resources struct {
	Slots    int
	Cores    int
	Promised int64 // total bytes of memory that tasks may reserve
	Memory   int64 // bytes of physical memory
	Group    cgroup.Limits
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

// enforcement says how the limits of scripts are enforced. Processes is their limit, or 0 without cgroups.
func enforcement(runsCommands bool, processes int64, err error) []Finding {
	switch {
	case !runsCommands:
		return nil
	case err != nil:
		return []Finding{problem("limits", Warn, "the kernel does not limit each script's memory and processes: "+err.Error(),
			"boot with cgroup v2 and its memory controller, or install the service with --system")}
	case processes == 0:
		return []Finding{ok("limits", "the kernel does not limit each script's memory and processes; "+
			"on Linux, it does after meshnode service install")}
	}
	return []Finding{ok("limits", "the kernel limits each script to its memory, and to %d processes and threads", processes)}
}

// gpus lists the GPUs that tasks may reserve. A machine without any has no finding.
func gpus(offered []protocol.GPU, err error) (out []Finding) {
	if len(offered) > 0 {
		out = append(out, ok("GPUs", "tasks may reserve %s: %s", count(len(offered), "GPU"), strings.Join(gpu.IDs(offered), ", ")))
	}
	hint := "check nvidia-smi and CUDA_VISIBLE_DEVICES, and restart this node"
	if errors.Is(err, gpu.ErrClaimed) {
		hint = "the node that starts first takes them; to divide them, start each node with its own CUDA_VISIBLE_DEVICES"
	}
	if err != nil {
		out = append(out, problem("GPUs", Warn, "the node does not offer all of its GPUs: "+strings.ReplaceAll(err.Error(), "\n", "; "), hint))
	}
	return out
}
