package idle

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// commandTimeout bounds a program that the sampler runs.
const commandTimeout = 10 * time.Second

// NewSampler returns a sampler for this machine. On Linux, HOST_SYS replaces /sys, as in other
// monitoring tools that run in containers.
func NewSampler() Sampler { return newSampler() }

// systemSampler is the sampler of an operating system.
type systemSampler interface {
	Sampler
	hasBattery(context.Context) bool
}

func newSampler() systemSampler {
	if runtime.GOOS == "darwin" {
		return &macSampler{self: os.Getpid(), cpus: runtime.NumCPU(), run: output}
	}
	sys := os.DirFS(cmp.Or(os.Getenv("HOST_SYS"), "/sys"))
	return &linuxSampler{self: os.Getpid(), processes: proc.All, proc: os.DirFS("/proc"), sys: sys}
}

func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"LC_ALL=C"} // for the decimal point
	return cmd.Output()
}
