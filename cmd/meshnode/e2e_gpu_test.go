//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
	"github.com/meshnode/meshnode/internal/core/task/gpu/gputest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// withDevices runs a program with a host name and a /dev of its own, in which some names imitate the devices of a GPU.
const withDevices = `#!/bin/sh
exec unshare --mount --uts sh -ec 'hostname box$$; mount -t tmpfs none $0; cp -a /dev/null /dev/zero /dev/full /dev/*random /dev/tty /dev/fd $0
mkdir $0/shm $0/pts; for name in %s; do cp -a /dev/null $0/$name; done; mount --bind $0 /dev; exec "$@"' %s %s "$@"
`

// TestCUDA runs a stand-in for CUDA and NCCL on nodes that root runs, and that find it through LD_LIBRARY_PATH.
func TestCUDA(t *testing.T) {
	needsSandbox(t)
	needs.Tools(t, "unshare", "python3")
	if os.Geteuid() != 0 {
		needs.NotRun(t, "only root can create devices")
	}
	m := &imageMesh{machine: newMachine(t), registry: ocitest.NewRegistry(t)}
	driver, dir := gputest.Build(t), t.TempDir()
	m.env = []string{"CUDA_VISIBLE_DEVICES=0", "LD_LIBRARY_PATH=" + dir + ":" + driver}
	start := func(name string, devices []string, args ...string) *process {
		// launch takes this script for the program.
		writeScript(t, m.dir+"/meshnode-"+name, fmt.Sprintf(withDevices, strings.Join(devices, " "), t.TempDir(), m.bin))
		return m.startSubmitter(name, args...)
	}
	a := start("a", gputest.Devices, "--sandbox", "--sandbox-read", driver)
	b := start("b", gputest.Devices, "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	submit := func(args ...string) string {
		return a.expect(dir, 0, "", append([]string{"submit", "--wait", "--gpus", "1"}, args...)...)
	}

	m.base = programsLayer(t, "sh", "grep", "ldconfig")
	image := m.image("cuda")
	image.Layers[1] = ocitest.Tar(map[string][]byte{
		"bin/train": contentOf(t, driver+"/train"), "etc/ld.so.cache": contentOf(t, "/etc/ld.so.cache"),
		"etc/ld.so.conf": []byte("include /etc/ld.so.conf.d/*.conf\n"),
	})
	ref, _ := m.registry.Push("cuda", image)
	const started = "cuda\nnccl"
	for _, on := range []string{"--require=node=a", "--require=node=b"} {
		wantOutput(t, submit(on, "--", "echo $LD_LIBRARY_PATH; "+driver+"/train"), driver+"\n"+started)
		const throughCache = "unset LD_LIBRARY_PATH; ldconfig -p | grep -c gpu/lib/libcuda.so.1$; train; ldconfig; train"
		wantOutput(t, submit(on, "--image", ref, "--", throughCache), "1\n"+started+"\n"+started)
	}
	mentions(t, submit("--nodes", "2", "--", driver+"/train rank$((1 - MESHNODE_RANK))"), "nccl")

	withoutUVM := start("c", []string{"nvidiactl", "nvidia0"}, "--sandbox", "--sandbox-read", driver)
	withoutUVM.expect(dir, 1, "/dev/nvidia-uvm is missing", "submit", "--wait", "--gpus", "1", "--", "true; "+driver+"/train")
	for want, p := range map[string]*process{
		"CUDA starts in the sandbox": a,
		"nvidia-modprobe":            withoutUVM,
		"cuInit returned error 304":  start("d", nil, "--sandbox", "--sandbox-read", driver),
		"LD_LIBRARY_PATH":            start("e", gputest.Devices, "--sandbox"),
	} {
		doctor, _, _ := p.run("doctor")
		mentions(t, doctor, want)
	}
}
