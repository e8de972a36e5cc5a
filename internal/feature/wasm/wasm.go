// Package wasm is the feature with which a node runs WebAssembly modules, and accepts jobs that have any.
package wasm

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/subprocess/filecache"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	keepModules = 64 // the subprocesses cache the compiled forms
	maxModule   = 256 << 20
)

// Feature returns the feature.
func Feature(children *launch.Host) core.Feature {
	return core.Feature{
		Offer:         protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}},
		Launchers:     map[protocol.ProgramKind]task.Launcher{protocol.Wasm: Launcher(children)},
		PrepareModule: prepareModule,
	}
}

// Launcher returns the launcher of modules.
func Launcher(children *launch.Host) task.Launcher {
	modules := filecache.New(filepath.Join(children.Dir, "modules"), ".wasm", keepModules, maxModule)
	return func(ctx context.Context, l *task.Launch) ([]byte, error) {
		module, releaseModule, err := launch.Fetch(ctx, modules, l.Blocks, l.Program.Module)
		if err != nil {
			return nil, err
		}
		defer releaseModule()

		run, files, release, err := children.Prepare(ctx, l)
		if err != nil {
			return nil, err
		}
		defer release()

		run.Program = wasi.Module{Path: module, Files: files, Seed: l.Seed()}
		return children.Execute(ctx, l, children.Run, run)
	}
}

// prepareModule is a submit.ModulePreparer.
func prepareModule(ctx context.Context, path, compiled string) (module string, err error) {
	module = path
	if filepath.Ext(path) == ".go" {
		if err := wasi.CompileGo(ctx, path, compiled); err != nil {
			return "", cause.Mark(err, cause.ErrCompile)
		}
		module = compiled
	}
	if err := wasi.Check(module); err != nil {
		return "", fmt.Errorf("%w: %w", api.ErrInput, cause.Mark(err, cause.ErrBadModule))
	}
	return module, nil
}
