package command

import (
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Where a command with GPUs finds the node's driver inside its image.
const (
	driverLibDir = "/.meshnode/gpu/lib"
	driverBinDir = "/.meshnode/gpu/bin"
)

// resolveDriver finds the driver for a task with GPUs. It runs in the node, whose variables a child lacks, and must
// precede resolveImage, after which the policy lacks the machine's libraries.
func (s *Setup) resolveDriver() {
	if len(s.GPUs) == 0 {
		return
	}
	if s.Image == nil {
		s.DriverDirs = gpu.SearchDirs(os.Getenv)
		return
	}
	image := *s.Image
	image.Driver = gpu.FindDriver(os.Getenv, s.Sandbox.MayRead)
	s.Image = &image
	if len(image.Driver.Libraries) > 0 {
		s.DriverDirs = []string{driverLibDir}
	}
}

// withDriver adds the directories of the GPU driver to the search paths of an environment.
func (s *Setup) withDriver(env []string) []string {
	extend := func(name, dir string) {
		if dirs, _ := shellcmd.LookupEnv(env, name); dirs != "" {
			dir = dirs + ":" + dir
		}
		env = append(slices.Clip(env), name+"="+dir)
	}
	for _, dir := range s.DriverDirs {
		extend("LD_LIBRARY_PATH", dir)
	}
	if s.Image != nil && len(s.Image.Driver.Programs) > 0 {
		extend("PATH", driverBinDir)
	}
	return env
}
