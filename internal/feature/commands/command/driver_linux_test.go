//go:build e2e

package command

import (
	"os"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/gpu/gputest"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// startsWith returns what the stand-in prints under a policy, according to the reference.
func startsWith(p *sandbox.Policy) string {
	switch l := p.Layers; {
	case !l.Supervisor && os.Geteuid() == 0:
		return ""
	case !l.Supervisor, !l.Namespaces && !p.Network:
		return "cuda\n"
	}
	return "cuda\nnccl\n"
}

func TestSandboxStartsCUDAAndNCCL(t *testing.T) {
	t.Parallel()
	driver, devices := gputest.Build(t), t.TempDir()
	paths := pathset.Below(devices, gputest.Devices...)
	for _, path := range paths {
		must(0, syscall.Mkfifo(path, 0o600))
	}
	env := []string{"LD_LIBRARY_PATH=" + driver, gputest.DevicesVar + "=" + devices}
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		c.policy.AllowGPUs([]string{"0"})
		c.policy.GPUs = paths
		c.policy.Read = append(c.policy.Read, driver)
		images := []*Image{nil}
		if c.policy.Layers.Namespaces && sandbox.ProbeImages(c.Dir, true) == nil {
			images = append(images, newImage(t))
		}
		for _, image := range images {
			for _, c.policy.Network = range []bool{false, true} {
				program := Single{Text: driver + "/train", Sandbox: c.policy, Image: image}
				r := runWith(t, c.Pool, subprocess.Run{Program: program, Env: env}, "")
				if want := startsWith(c.policy); r.Out != want {
					t.Errorf("with image %t and network %t: got %q, want %q\n%s", image != nil, c.policy.Network, r.Out, want, r.Log)
				}
			}
		}
		if os.Geteuid() == 0 { // it gets the names of its own threads, and nothing else
			r := c.shell(t, `sleep 600 & for file in /proc/self/oom_score_adj /proc/self/task/$$/oom_score_adj /proc/$!/task/$!/comm `+c.readable+`
				do true >$file && echo $file; done; echo tried`)
			if r.Out != "tried\n" {
				t.Errorf("the command could write to %q", r.Out)
			}
		}
	})
}
