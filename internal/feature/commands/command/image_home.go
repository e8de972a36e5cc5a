package command

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// Images keep packages, models and settings in the home of their USER. That directory is therefore the command's
// home, as with Docker, although the command runs as the node's user.

// imageHome is the home directory of an image's user. It is zero if that has no files, or if a variable sets HOME.
type imageHome struct {
	path    string
	covered bool // a mount hides it, so the command keeps the task's own home
}

func (h imageHome) isUsed() bool { return h.path != "" && !h.covered }

// imageHomeOf returns the home that the task's image offers to a command.
func (t *task) imageHomeOf(e *shellcmd.Command) imageHome {
	if _, set := shellcmd.LookupEnv(t.Env, "HOME"); set || t.Image == nil {
		return imageHome{}
	}
	home := overlay.HomeOf(t.Image.Root, t.Image.User)
	if home == "" {
		return imageHome{}
	}

	var mounted []string
	for _, p := range slices.Concat(e.Places, t.Mounts.places()) {
		mounted = append(mounted, p.Path)
	}
	if t.Sandbox.Confines() {
		mounted = append(mounted, t.Sandbox.Write...)
	} else if dir := filepath.Clean(e.Dir); dir != "/" && existsOnMachine(dir) { // see rootOf
		mounted = append(mounted, dir)
	}
	return imageHome{path: home, covered: pathset.WithinAny(home, mounted)}
}

func existsOnMachine(dir string) bool {
	_, err := os.Stat(dir)
	return filepath.IsAbs(dir) && err == nil
}

// homeWrites returns the directory that holds the command's writes to the image's home, if it uses that.
func (t *task) homeWrites() []sandbox.ScratchDir {
	if !t.imageHome.isUsed() {
		return nil
	}
	_, target, err := pathset.ResolveIn(t.Image.Root, t.imageHome.path)
	if err != nil {
		return nil
	}
	return []sandbox.ScratchDir{{Name: overlay.WritesTo(target), Path: "~"}}
}

// env returns the variable that overrides the task's own home, if any.
func (h imageHome) env() []string {
	if !h.isUsed() {
		return nil
	}
	return []string{"HOME=" + h.path}
}

// isDotFile reports whether a path is a hidden entry of the home, where programs keep their state.
func (h imageHome) isDotFile(path string) bool {
	return h.isUsed() && filepath.Dir(path) == h.path && filepath.Base(path)[0] == '.'
}

// note warns if the command could not see the home's files.
func (h imageHome) note(end *shellcmd.Outcome) {
	if h.covered {
		end.Warnings = append(end.Warnings, "a directory of the job or the node covered "+h.path+
			", so ~ lacked the image's packages and settings; if the command needs them, use a directory below that one")
	}
}
