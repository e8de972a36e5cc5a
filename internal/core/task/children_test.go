package task_test

import (
	"context"
	"maps"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/internal/feature/wasm"
)

// childRunner is a subprocess.Pool, or stands in for one.
type childRunner interface {
	Run(context.Context, subprocess.Run) (subprocess.Report, error)
}

// withChildren returns a runner that has the launchers of modules and commands too.
func withChildren(children childRunner, cfg task.Config) *task.Runner {
	r, _ := withHost(children, cfg)
	return r
}

// withHost is like withChildren, and also returns the host of the commands.
func withHost(children childRunner, cfg task.Config) (*task.Runner, *commands.Host) {
	r := task.NewRunner(cfg)
	shared := launch.New(launch.Config{Run: children.Run, Dir: cfg.Dir})
	host := commands.New(commands.Config{Children: shared, Inputs: cfg.Inputs})
	maps.Copy(r.Launchers, host.Feature(false).Launchers)
	maps.Copy(r.Launchers, wasm.Feature(shared).Launchers)
	return r, host
}
