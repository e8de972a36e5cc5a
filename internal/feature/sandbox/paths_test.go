package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
	"github.com/meshnode/meshnode/internal/feature/sandbox/toolchain"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// tree creates executable files below a new directory. A name "A -> B" creates a symbolic link.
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
			err = errors.Join(err, os.WriteFile(path, nil, 0o755))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// write replaces a file of a tree.
func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
}

// surveyOf surveys a tree whose directory opt stands for the system's. It has the home opt/me and the node opt/node.
func surveyOf(t *testing.T, root string, cfg Config, search ...string) *Survey {
	t.Helper()
	if _, err := Probe(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	cfg.Local = pathset.Below(root, "opt", "missing")
	t.Setenv("HOME", root+"/opt/me")
	t.Setenv("RUSTUP_HOME", "")
	cfg.NodeDir, cfg.Path = root+"/opt/node", strings.Join(append(pathset.Below(root, search...), ".", ""), ":")
	s, err := NewSurvey(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wantReadable(t *testing.T, s *Survey, root string, want bool, names ...string) {
	t.Helper()
	s.due = time.Time{}
	p, err := s.Policy()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if name, _, _ = strings.Cut(name, " -> "); p.readable(filepath.Join(root, name)) != want {
			t.Errorf("%s: readable is %t, with the paths %q except %q", name, !want, p.Read, p.Hidden)
		}
	}
}

func inHome(names ...string) []string {
	for i, name := range names {
		names[i] = "opt/me/" + strings.Replace(name, " -> ", " -> opt/me/", 1)
	}
	return names
}

func TestToolchains(t *testing.T) {
	open := append(inHome(
		"bin/script", "project/lib/python3.12/os.py", "project/pyvenv.cfg", "project/bin/python3 -> .local/share/uv/3/bin/python3",
		".local/share/uv/3/bin/python3", ".local/share/uv/3/lib/python3.13/os.py",
		".pyenv/shims/python3", ".pyenv/versions/3/bin/python3",
		".nvm/versions/node/v20.1.0/bin/node", ".nvm/versions/node/v20.1.0/lib/node_modules/npm/index.js",
		".sdkman/candidates/maven/current -> .sdkman/candidates/maven/3.9.6", ".sdkman/candidates/maven/3.9.6/bin/mvn",
		".sdkman/candidates/maven/3.9.6/boot/a.jar",
		".cargo/bin/rustup", ".cargo/bin/cargo -> .cargo/bin/rustup", ".rustup/settings.toml", ".rustup/toolchains/stable/lib/std",
		".rustup/update-hashes/stable", ".rustup/toolchains/stable/share/doc",
		".local/bin/black -> .local/pipx/black/bin/black", ".local/pipx/black/bin/black", ".local/pipx/black/lib/python3.12/black.py",
		".local/bin/lint", "lint/bin/python", "lint/lib/python3.12/lint.py",
		"conda/envs/a/bin/cc", "conda/envs/a/x86_64-conda-linux-gnu/sysroot/libc", "conda/envs/a/ssl/cacert.pem",
	), "opt/tool/run")
	closed := append(inHome(
		".ssh/id", "lib/diary", "project/notes", ".local/share/keyring", ".sdkman/etc/config", ".cargo/credentials.toml",
		"conda/envs/a/conda-meta/state", "conda/envs/b/bin/cc",
	), "opt/node/mesh/key", "opt/node/bin/tool")
	root := tree(t, slices.Concat([]string{"opt/link -> opt/me"}, open, closed)...)
	write(t, root+"/opt/me/.local/bin/lint", "#!"+root+"/opt/me/lint/bin/python\n", 0o755)
	write(t, root+"/opt/me/.pyenv/shims/python3", "#!/bin/sh\nexport PYENV_ROOT=\""+root+"/opt/me/.pyenv\"\n", 0o755)
	s := surveyOf(t, root, Config{}, append(inHome("bin", "project/bin", ".pyenv/shims", "", ".nvm/versions/node/v20.1.0/bin",
		".sdkman/candidates/maven/current/bin", ".cargo/bin", ".local/bin", "conda/envs/a/bin"), "opt/node/bin")...)
	wantReadable(t, s, root, true, open...)
	wantReadable(t, s, root, false, closed...)
	if want := []string{"PYENV_ROOT=" + root + "/opt/me/.pyenv", "RUSTUP_HOME=" + root + "/opt/me/.rustup"}; !slices.Equal(s.policy.Env, want) {
		t.Errorf("the variables are %q, want %q", s.policy.Env, want)
	}
}

func TestChangesOfTheSearchPathApplyAtOnce(t *testing.T) {
	for link, target := range map[string]string{
		"cur": "t-2.0", "other": "t-2.0", "new": "t-2.0", "later": "t-2.0", "bin/new": "t-2.0/bin/rev",
	} {
		root := tree(t, "opt/node/key", "t-1.0/bin/rev", "t-2.0/bin/rev", "cur -> t-1.0", "other -> t-1.0",
			"bin/a -> other/bin/rev", "bin/b -> later/bin/rev")
		time.Sleep(toolchain.ClockTick) // otherwise the survey is repeated in any case
		s := surveyOf(t, root, Config{}, "cur/bin", "new/bin", "bin")
		s.due = time.Now().Add(time.Hour)
		if s.watch.Changed(nil) {
			t.Error("the survey is repeated without a change")
		}
		_ = os.Remove(filepath.Join(root, link))
		err := os.Symlink(filepath.Join(root, target), filepath.Join(root, link))
		if p, _ := s.Policy(); err != nil || !p.readable(root+"/t-2.0/bin/rev") {
			t.Errorf("the new target of %s is closed (%v)", link, err)
		}
	}
}

func TestLinksDoNotOpenDataOrProjects(t *testing.T) {
	open := []string{"opt/me/.local -> disk/local", "disk/local/bin/tool", "opt/me/bin/deploy -> shop-2.0/deploy", "shop-2.0/deploy"}
	closed := []string{"disk/local/share/keyring", "shop-2.0/.git/config", "shop-2.0/.env"}
	root := tree(t, slices.Concat(open, closed, []string{"opt/node/key"})...)
	s := surveyOf(t, root, Config{}, "opt/me/.local/bin", "opt/me/bin")
	wantReadable(t, s, root, true, open...)
	wantReadable(t, s, root, false, closed...)
}

func TestPathsThatNeedTooManyRulesAreClosed(t *testing.T) {
	names := []string{"opt/node/key"}
	for i := range maxParts + 1 {
		names = append(names, "tools/"+strconv.Itoa(i))
	}
	root := tree(t, names...)
	s := surveyOf(t, root, Config{}, "tools")
	wantReadable(t, s, root, true, "tools/0")
	write(t, root+"/tools/token", "", 0o600)
	wantReadable(t, s, root, false, "tools/0", "tools/token")
}

func TestPrivateFilesAreHiddenUnlessOpened(t *testing.T) {
	private := []string{"opt/app/key", "opt/app/ssl/private/key", "opt/me/project/config/env"}
	root := tree(t, append(private, "opt/app/run", "opt/me/project/run", "opt/node/key")...)
	write(t, root+"/opt/app/key", "", 0o640)
	if err := errors.Join(os.Chmod(root+"/opt/app/ssl/private", 0o710), os.Chmod(root+"/opt/me/project/config", 0o700)); err != nil {
		t.Fatal(err)
	}
	wantReadable(t, surveyOf(t, root, Config{Read: pathset.Below(root, "opt/app/ssl/private/key", "opt/me", "opt/app/key")}, "opt/me/project"), root, true, private...)
	s := surveyOf(t, root, Config{}, "opt/me/project")
	wantReadable(t, s, root, true, "opt/app/run", "opt/me/project/run")
	wantReadable(t, s, root, false, private...)

	version := s.policy.Version
	write(t, root+"/opt/me/project/token", "", 0o600)
	write(t, root+"/opt/app/key", "", 0o644)
	wantReadable(t, s, root, false, "opt/me/project/token")
	if wantReadable(t, s, root, true, "opt/app/key"); s.policy.Version == version {
		t.Error("the policy has kept its version")
	}
}

func TestLinksOfCommandsOpenNothing(t *testing.T) {
	root := tree(t, "shared/bin/tool -> opt/me/app/bin/tool", "opt/me/app/bin/tool", "opt/node/key")
	wantReadable(t, surveyOf(t, root, Config{Write: pathset.Below(root, "shared")}, "shared/bin"), root, false, "opt/me/app/bin/tool")
}

func TestClosedProgramsAreNotReplaced(t *testing.T) {
	root := tree(t, "opt/me/it's/own", "opt/me/it's/fine", "all/shared", "all/unique", "opt/bin/own", "opt/bin/shared", "opt/node/key")
	write(t, root+"/opt/me/it's/own", "", 0o700)
	if err := os.Chmod(root+"/all", 0o777); err != nil {
		t.Fatal(err)
	}
	s := surveyOf(t, root, Config{}, "opt/me/it's", "all", "opt/bin")
	if closed := s.Describe().Closed; len(closed) != 2 {
		t.Errorf("the closed programs are %q", closed)
	}
	for _, program := range pathset.Below(root, "opt/me/it's/own", "all/shared") {
		cmd := &exec.Cmd{Path: "/bin/sh", Args: []string{"sh", "-c", filepath.Base(program)}, Env: []string{"PATH=" + s.policy.Path}}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.HasSuffix(string(out), "--sandbox-read "+shellword.Quote(program)+"\n") {
			t.Errorf("%s: %v, printed %q", program, err, out)
		}
	}
	write(t, root+"/opt/me/it's/own", "", 0o755)
	if wantReadable(t, s, root, true, "opt/me/it's/own"); len(pathset.Matching(root, "opt/node/sandbox/closed/bin/*")) != 1 {
		t.Error("a program that has been opened is still refused")
	}
}

func TestOwnerPaths(t *testing.T) {
	root := tree(t, "opt/node/key", "data/file", "alias -> opt/node", "short -> data")
	s := surveyOf(t, root, Config{Read: pathset.Below(root, "opt", "short")})
	wantReadable(t, s, root, true, "data/file", "short")
	wantReadable(t, s, root, false, "opt/node/key")
	for name, cfg := range map[string]Config{
		"missing":           {Read: pathset.Below(root, "missing")},
		"empty":             {Write: []string{""}},
		"inside the node":   {Read: pathset.Below(root, "opt/node/key")},
		"link to the node":  {Read: pathset.Below(root, "alias")},
		"contains the node": {Write: []string{root}},
		"too many":          {Read: strings.Fields(strings.Repeat("/ ", maxPaths+1))},
	} {
		cfg.NodeDir = s.cfg.NodeDir
		if _, err := NewSurvey(cfg); !errors.Is(err, ErrPath) {
			t.Errorf("%s: got %v, want ErrPath", name, err)
		}
	}
}

func TestAllowGPUs(t *testing.T) {
	const cards = "proc/driver/nvidia/gpus/"
	root := tree(t, "dev/nvidia0", "dev/nvidia1", "dev/nvidia-modeset", "dev/nvidiactl", "dev/dri/card0", "dev/dri/renderD128",
		cards+"0000:01:00.0/information", cards+"0000:02:00.0/information", cards+"0000:03:00.0/information")
	for i, minor := range []string{"7", "1", "0"} { // the first card is not in this container
		write(t, fmt.Sprintf("%s/%s0000:0%d:00.0/information", root, cards, i+1), "GPU UUID: \t GPU-"+minor+"f\nDevice Minor: \t "+minor+"\n", 0o644)
	}
	defer func(was string) { machineRoot = was }(machineRoot)
	machineRoot = root
	const all = "nvidiactl nvidia0 nvidia1 dri/renderD128"
	for _, c := range []struct {
		namespaces        bool
		ids, devices, env string
	}{
		{true, "1", "nvidiactl nvidia0", "CUDA_VISIBLE_DEVICES=0"},
		{true, "GPU-0f 0", "nvidiactl nvidia1 nvidia0", "CUDA_VISIBLE_DEVICES=0,1"},
		{true, "MIG-1", all, ""},
		{false, "1", all, ""},
	} {
		p := Policy{Layers: Layers{Namespaces: c.namespaces}}
		if env := p.AllowGPUs(strings.Fields(c.ids)); strings.Join(env, " ") != c.env || !slices.Equal(p.GPUs, pathset.Below(root+"/dev", strings.Fields(c.devices)...)) {
			t.Errorf("%+v: got the devices %q and the variables %q", c, p.GPUs, env)
		}
	}
}

func TestPathHint(t *testing.T) {
	l := &rootfs.Layout{}
	l.AddTree("/mnt", nil, true)
	p := &Policy{Layers: Layers{Namespaces: true}, Read: []string{"/bin", "/etc"}, Hidden: []string{"/etc/shadow"}, Write: []string{"/scratch"}}
	for stderr, want := range map[string]string{
		"cat: /data/a: No such file or directory":                        fmt.Sprintf(readHint, "/data/a"),
		"FileNotFoundError: [Errno 2] No such file or directory: '/a b'": fmt.Sprintf(readHint, "/a b"),
		"java.io.FileNotFoundException: /etc/shadow (Permission denied)": fmt.Sprintf(readHint, "/etc/shadow"),
		"/bin/sh: 1: cannot create /etc/x: Read-only file system\ndone":  fmt.Sprintf(writeHint, "/etc/x"),
		"/bin/sh: 1: ./x: Permission denied":                             fmt.Sprintf(chmodHint, "./x"),
		"timeout: failed to run command ‘./x’: Permission denied":        fmt.Sprintf(chmodHint, "./x"),
		"/bin/sh: 1: cannot create ./x: Permission denied":               accessHint,
		"cat: /etc/typo: No such file or directory":                      "",
		"cat: /scratch/a: No such file\ncat: /own/a: No such file":       "",
		"404 not found: https://example.org/data":                        "",
		"touch: cannot touch '/mnt/x': Read-only file system":            fmt.Sprintf(mountHint, "/mnt/x"),
		"/bin/sh: 1: cannot create x: Read-only file system":             fmt.Sprintf(mountHint, "/mnt"),
		"cat: /mnt/x: No such file or directory":                         "",
		"could not parse /data/a":                                        "",
	} {
		if got := p.pathHint(stderr, []string{"/own", "/mnt"}, l); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}
