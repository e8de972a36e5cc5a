package launcher

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// IsNeeded reports whether the commands of a plan need a launcher.
func IsNeeded(plan envplan.Plan) bool {
	hasEnvironment := plan.Source != "" || len(plan.Extra) > 0
	return hasEnvironment || plan.Shell.Commands || len(plan.Shell.Path) > 0
}

// New returns a launcher without environments for a job that this process submits.
func New(shell envplan.Shell) (Launcher, error) {
	home, _ := os.UserHomeDir() // without one, no path is below it
	dir, err := os.Getwd()
	return Launcher{Shell: shell, Dir: dir, Home: home}, err
}

// Attach makes the commands of a job start with the launcher. It writes to dir, which must remain until the job
// has been submitted.
func (l *Launcher) Attach(spec *api.JobSpec, dir string) error {
	path := filepath.Join(dir, shellcmd.Launcher)
	// The launcher is content too, because only a job with content can reach its nodes' caches.
	spec.Content = append(slices.Clip(spec.Content), path)
	return AttachFile(spec, path, l.Script())
}

// AttachFile writes a file, and adds it to the programs of a job.
func AttachFile(spec *api.JobSpec, path string, data []byte) error {
	spec.Files = append(slices.Clip(spec.Files), path)
	if saved, err := os.ReadFile(path); err == nil && bytes.Equal(saved, data) {
		return nil // the node may be reading it for an earlier job
	}
	return os.WriteFile(path, data, 0o644)
}
