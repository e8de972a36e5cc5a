package command

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// defaultImagePath is the PATH of an image that sets none, as in Docker.
const defaultImagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Image is the root directory of commands. Each gets a writable copy, which vanishes with it.
type Image struct {
	Root       string   // the absolute local directory, which must stay as it is during the run
	Name       string   // for messages and shellcmd.ImageVar
	Digest     string   // for shellcmd.ImageDigestVar
	Env        []string // defaults, which the run's variables override
	Entrypoint []string // what a shellcmd.EntryCommand runs
	Cmd        []string // its default arguments
	WorkDir    string   // where it starts in a job without files; "" means the command's usual directory
	User       string   // selects the home directory; see overlay.HomeOf
	StopSignal string   // stops the entry point; see parseStopSignal

	Driver gpu.Driver // is set by Plan
}

// resolveImage adapts the sandbox to the image, if there is one. From then on, even a command that is not
// confined has a policy, because a sandbox.Box builds its root directory.
func (s *Setup) resolveImage() {
	if s.Image == nil {
		return
	}
	s.Sandbox = s.Sandbox.ForImage()
}

// searchPath returns the image's PATH.
func (i *Image) searchPath() string {
	search, _ := shellcmd.LookupEnv(i.Env, "PATH")
	return cmp.Or(search, defaultImagePath)
}

// addImageEnv puts the variables of a task's image before its own. It must be called once. PATH is left to
// commandEnv, and an image describes neither the node nor its network.
func (t *task) addImageEnv() {
	if t.Image == nil {
		return
	}
	defaults := slices.DeleteFunc(slices.Clone(t.Image.Env), func(variable string) bool {
		name, _, isValid := strings.Cut(variable, "=")
		_, isNetworks := shellcmd.LookupEnv(t.Network.Env, name)
		isNodes := isNetworks || strings.HasPrefix(name, "MESHNODE_")
		return !isValid || isNodes || name == "PATH"
	})
	identity := []string{shellcmd.ImageVar + "=" + t.Image.Name, shellcmd.ImageDigestVar + "=" + t.Image.Digest}
	t.Env = slices.Concat(defaults, t.Env, identity)
}

// rootOf returns the root directory of a command, or nil if that is the machine's.
func (t *task) rootOf(e *shellcmd.Command) *rootfs.Root {
	if t.Image == nil {
		return nil
	}
	r := &rootfs.Root{Image: t.Image.Root, Home: cmp.Or(t.home(), t.Dir), Files: map[string]string{}}
	r.ReportsHome = t.imageHome.isUsed()
	if _, set := shellcmd.LookupEnv(t.Env, "HOME"); set && t.home() != "" || r.ReportsHome {
		r.Dirs = append(r.Dirs, t.home())
	}
	if t.entryDir != "" {
		r.Dirs = append(r.Dirs, t.entryDir)
	}
	for name, local := range t.Image.Driver.Libraries {
		r.Files[path.Join(driverLibDir, name)] = local
		r.Libraries = append(r.Libraries, path.Join(driverLibDir, name))
	}
	for name, local := range t.Image.Driver.Programs {
		r.Files[path.Join(driverBinDir, name)] = local
	}
	if t.Sandbox.Confines() { // its policy has the node's paths
		return r
	}
	if program, _ := shellcmd.LookupEnv(t.Env, ProgramVar); filepath.IsAbs(program) {
		r.Files[program] = program
	}
	nodeDir, _ := shellcmd.LookupEnv(t.Env, "MESHNODE_DIR")
	forwardDir, _ := shellcmd.LookupEnv(t.Env, ForwardVar)
	for _, shared := range []string{e.Dir, nodeDir, forwardDir, t.Rank.Path} {
		if filepath.IsAbs(shared) {
			r.Shared = append(r.Shared, filepath.Clean(shared))
		}
	}
	return r
}
