package checkup

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	driverCheck = "GPU driver"
	// driverTimeout bounds a trial. A driver takes seconds to wake a card.
	driverTimeout = 20 * time.Second
	// The dashboard asks every few seconds, so the result of a trial is kept for a while.
	keepResult = 10 * time.Minute
)

// These commands print one word for their outcome, and then any details. Neither takes memory on the card. For
// CUDA, nvidia-smi would prove nothing, because it works in sandboxes in which cuInit fails.
const (
	cudaTrial = `command -v python3 >/dev/null || { echo untried python3; exit; }
python3 -c '
import ctypes
try:
    status = ctypes.CDLL("libcuda.so.1").cuInit(0)
    print("failed cuInit returned error %d" % status if status else "started")
except OSError as error:
    print("unloaded", error)
'`
	rocmTrial = `test -x "$ROCMINFO" || { echo untried rocminfo; exit; }
if "$ROCMINFO" | grep -q 'Device Type: *GPU'; then echo started; else echo failed rocminfo lists no GPU; fi`
)

// DriverTrial starts a GPU's driver as a task would. The zero value is ready, and safe for concurrent use.
type DriverTrial struct {
	mu     sync.Mutex
	result Finding
	until  time.Time
}

// Findings tries a device with run, which must confine commands. It returns nothing if ctx ends first.
func (d *DriverTrial) Findings(ctx context.Context, run subprocess.Runner, device protocol.GPU, paused bool) []Finding {
	var policy sandbox.Policy
	policy.AllowGPUs([]string{device.ID})
	if policy.LacksUVM() && !gpu.IsAMD(device) {
		return []Finding{problem(driverCheck, Warn, "CUDA cannot start in the sandbox, because /dev/nvidia-uvm is missing", sandbox.UVMRemedy)}
	}

	if paused { // the owner may be using the card
		return []Finding{ok(driverCheck, "not tried while the node is paused")}
	}
	if !d.mu.TryLock() { // a driver that hangs must not hold up every caller
		return []Finding{problem(driverCheck, Warn, "another check is still starting the driver", "run meshnode doctor again")}
	}
	defer d.mu.Unlock()
	if time.Now().After(d.until) {
		d.result = tryDriver(ctx, run, device)
		if ctx.Err() != nil {
			return nil
		}
		d.until = time.Now().Add(keepResult)
	}
	return []Finding{d.result}
}

func tryDriver(ctx context.Context, run subprocess.Runner, device protocol.GPU) Finding {
	name, text := "CUDA", cudaTrial
	if gpu.IsAMD(device) {
		name, text = "ROCm", rocmTrial
	}
	var out strings.Builder
	_, err := run(ctx, subprocess.Run{
		Program: command.Single{Text: text, Setup: command.Setup{GPUs: []string{device.ID}}},
		Limits:  subprocess.Limits{Timeout: driverTimeout},
		Env:     append(gpu.Env([]protocol.GPU{device}), "ROCMINFO="+gpu.ROCmInfo()),
		Out:     &out, Immediate: true,
	})
	outcome, details, _ := strings.Cut(strings.TrimSpace(out.String()), " ")
	remedy := "if it starts outside the sandbox, run the node as a user other than root, or with --allow-exec; otherwise repair the driver"
	switch {
	case err != nil:
		details = err.Error()
	case outcome == "started":
		return ok(driverCheck, "%s starts in the sandbox, on GPU %s", name, device.ID)
	case outcome == "untried":
		return problem(driverCheck, Warn, name+" was not tried in the sandbox, where "+details+" is missing", "install it on the node's PATH")
	case outcome == "unloaded":
		remedy = "start the node with the driver's directory in LD_LIBRARY_PATH, and open that with --sandbox-read"
	}
	return problem(driverCheck, Warn, name+" does not start in the sandbox: "+details, remedy)
}
