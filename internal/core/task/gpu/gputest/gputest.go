// Package gputest builds a stand-in for CUDA and NCCL, which makes their system calls and needs no GPU.
//
// It has no state, and is safe for concurrent use.
package gputest

import (
	_ "embed"
	"os/exec"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// DevicesVar names the directory in which the stand-in opens Devices. The default is /dev.
const DevicesVar = "GPUTEST_DEVICES"

// Devices are those that NVIDIA's container toolkit provides for computing on one card.
var Devices = []string{"nvidiactl", "nvidia-uvm", "nvidia-uvm-tools", "nvidia0"}

var (
	//go:embed testdata/cuda.c
	cudaSource string
	//go:embed testdata/train.c
	trainSource string
)

// Build returns a directory with libcuda.so.1, and with the program train, which must find that library by its name.
// The program prints "cuda" and "nccl" as those start, or else the call that has failed.
func Build(t testing.TB) string {
	t.Helper()
	needs.Tools(t, "cc")
	dir := t.TempDir()
	compile := func(source string, args ...string) {
		cmd := exec.Command("cc", append([]string{"-D_GNU_SOURCE", "-pthread", "-x", "c", "-"}, args...)...)
		cmd.Dir = dir
		cmd.Stdin = strings.NewReader(source)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	compile(cudaSource, "-shared", "-fPIC", "-Wl,-soname,libcuda.so.1", "-o", "libcuda.so.1")
	compile(trainSource, "-ldl", "-o", "train")
	return dir
}
