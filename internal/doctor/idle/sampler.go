package idle

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// commandTimeout bounds a program that the sampler runs.
const commandTimeout = 10 * time.Second

// NewSampler returns a sampler for this machine. On Linux, HOST_SYS replaces /sys, as in other
// monitoring tools that run in containers.
func NewSampler() Sampler {
	if runtime.GOOS == "darwin" {
		return &macSampler{self: os.Getpid(), cpus: runtime.NumCPU(), run: output}
	}
	return &linuxSampler{self: os.Getpid(), proc: os.DirFS("/proc"), sys: os.DirFS(cmp.Or(os.Getenv("HOST_SYS"), "/sys"))}
}

func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"LC_ALL=C"} // for the decimal point
	return cmd.Output()
}

// process is a process and its use of the CPU, in a unit that the sampler chooses.
type process struct {
	pid, parent int
	cpu         float64
}

// treeCPU returns the total CPU use of the process root and its descendants.
func treeCPU(all []process, root int) float64 {
	children := map[int][]process{}
	var todo []process
	for _, p := range all {
		if p.pid == root {
			todo = append(todo, p)
		} else {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	sum := 0.0
	for ; len(todo) > 0; todo = todo[1:] {
		sum += todo[0].cpu
		todo = append(todo, children[todo[0].pid]...)
	}
	return sum
}
