package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// tree creates files below a new directory. A name "A -> B" creates a symbolic link.
func tree(t *testing.T, names ...string) string {
	t.Helper()
	root, err := Resolve(t.TempDir())
	for _, name := range names {
		name, target, isLink := strings.Cut(name, " -> ")
		path := filepath.Join(root, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755))
		if isLink {
			err = errors.Join(err, os.Symlink(filepath.Join(root, target), path))
		} else {
			err = errors.Join(err, os.WriteFile(path, nil, 0o644))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestDefaultPaths(t *testing.T) {
	open := []string{
		"opt/tool/run", "opt/me/bin/script", "opt/me/project/lib/python3.12/os.py", "opt/me/project/pyvenv.cfg",
		"opt/me/.pyenv/shims/python3", "opt/me/.pyenv/versions/3/bin/python3",
		"opt/me/.local/share/uv/3/bin/python3", "opt/me/.local/share/uv/3/lib/python3.13/os.py",
	}
	closed := []string{"opt/node/mesh/key", "opt/node/bin/tool", "opt/me/.ssh/id", "opt/me/project/notes", "opt/me/.local/share/keyring"}
	root := tree(t, append(append([]string{"opt/link -> opt/me", "opt/me/project/bin/python3 -> opt/me/.local/share/uv/3/bin/python3"}, open...), closed...)...)
	defer func(paths []string) { systemPaths = paths }(systemPaths)
	systemPaths = below(root, "opt", "missing")
	search := append(below(root, "opt/me/bin", "opt/me/project/bin", "opt/me/.pyenv/shims", "opt/me", "opt/node/bin"), ".", "")
	paths := defaultPaths(filepath.Join(root, "opt/node"), filepath.Join(root, "opt/me"), strings.Join(search, ":"))
	for want, names := range map[bool][]string{true: open, false: closed} {
		for _, name := range names {
			if withinAny(filepath.Join(root, name), paths) != want {
				t.Errorf("%s: readable is %t, with the paths %q", name, !want, paths)
			}
		}
	}
}

func TestPrivateFiles(t *testing.T) {
	root := tree(t, "passwd", "shadow", "ssl/private/key")
	if err := errors.Join(os.Chmod(root, 0o755), os.Chmod(root+"/shadow", 0o640), os.Chmod(root+"/ssl/private", 0o710)); err != nil {
		t.Fatal(err)
	}
	if got := without(root, privateFiles(root)); len(got) != 1 || got[0] != root+"/passwd" {
		t.Errorf("readable paths: %q", got)
	}
}

func TestOwnerPaths(t *testing.T) {
	if _, err := Probe(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	root := tree(t, "node/key", "data/file", "alias -> node")
	nodeDir := filepath.Join(root, "node")
	for name, cfg := range map[string]Config{
		"missing":           {Read: below(root, "missing")},
		"empty":             {Write: []string{""}},
		"inside the node":   {Read: below(root, "node/key")},
		"link to the node":  {Read: below(root, "alias")},
		"contains the node": {Write: []string{root}},
		"too many":          {Read: strings.Fields(strings.Repeat("/ ", maxPaths+1))},
	} {
		cfg.NodeDir = nodeDir
		if _, err := NewPolicy(cfg); !errors.Is(err, ErrPath) {
			t.Errorf("%s: got %v, want ErrPath", name, err)
		}
	}
	p, err := NewPolicy(Config{NodeDir: nodeDir, Read: []string{root}})
	if err != nil || withinAny(nodeDir+"/key", p.Read) || !withinAny(root+"/data/file", p.Read) {
		t.Errorf("a readable parent of the node gave %v, %v", p, err)
	}
}

func TestAllowGPUs(t *testing.T) {
	root := tree(t, "dev/nvidia0", "dev/nvidia-modeset", "dev/nvidiactl", "dev/dri/card0", "dev/dri/renderD128")
	defer func(patterns []string) { gpuDevices = patterns }(gpuDevices)
	gpuDevices = below(root, gpuDevices...)
	var p Policy
	if p.AllowGPUs(); !slices.Equal(p.GPUs, below(root, "dev/nvidia0", "dev/nvidiactl", "dev/dri/renderD128")) {
		t.Errorf("the devices are %q", p.GPUs)
	}
}
