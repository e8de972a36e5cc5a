package toolchain

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// The parts of an installation prefix that programs need. The prefix itself may be a project, and
// directories such as etc and var may hold credentials.
var (
	prefixParts = []string{"bin", "sbin", "lib", "lib32", "lib64", "libexec", "include", "share", "pyvenv.cfg"}
	// markedParts are the further parts of a prefix that has the entry named by the key.
	markedParts = map[string][]string{
		"conda-meta":  {"condabin", "compiler_compat", "*-linux-gnu", "opt", "ssl", "etc/fonts"},
		"Cellar":      {"Cellar", "opt"}, // Homebrew
		"shims":       {"shims", "plugins", "*env.d", "version", "versions", "installs"},
		"pkg/tool":    {"pkg", "src", "VERSION", "go.env"}, // Go
		"lib/jvm.cfg": {"conf", "jmods", "release"},
	}
	// userParts replace them in the home directory and in ~/.local, which also hold the owner's data.
	userParts = []string{"bin", "lib/python3*", "lib/node_modules", "lib/*.so*", "libexec"}
	// rustupParts are relative to RUSTUP_HOME. Rustup lists toolchains, and fails if it can neither find nor create
	// update-hashes. The patterns matter for toolchains that are links to other directories.
	rustupParts = []string{
		"settings.toml", "update-hashes", "toolchains",
		"toolchains/*/bin", "toolchains/*/etc", "toolchains/*/lib", "toolchains/*/libexec",
	}
)

var (
	// versioned matches a name with a version number.
	versioned = regexp.MustCompile(`\d\.\d`)
	// shebang matches the interpreter of a script, also in the form that pip writes for long paths.
	shebang = regexp.MustCompile(`^#!\s*(?:/bin/sh\n'''exec' ['"]?)?(/[^\s'"]+)`)
	// shimRoot matches the line in which a shim of pyenv, rbenv or one of their forks names its installation.
	shimRoot = regexp.MustCompile(`(?m)^export ([A-Z]+_ROOT)="(/[^"]+)"$`)
)

// Found is what the programs in a search path need.
type Found struct {
	Paths    []string
	Env      []string
	Programs map[string][]string // for a program in the search path, the files and links without which it cannot start
	Watch    Watchlist           // the directories and links that decide which program a name means
}

// Search examines a search path. Untrusted lists the paths that commands can write, whose links must open nothing.
func Search(m Machine, searchPath string, untrusted []string) Found {
	t := &toolchains{Machine: m, untrusted: untrusted}
	t.search(searchPath)
	return t.Found
}

// toolchains is the state of a search.
type toolchains struct {
	Machine
	Found
	untrusted []string
	seen      map[string]bool // prefixes and variables
}

// search adds the directories of a search path and their programs.
func (t *toolchains) search(searchPath string) {
	t.Programs, t.seen = map[string][]string{}, map[string]bool{}
	t.Watch.files = map[string]os.FileInfo{}
	found := map[string]bool{}
	shared := map[string]string{} // by name, the programs in directories that are not opened
	for _, dir := range filepath.SplitList(searchPath) {
		if !filepath.IsAbs(dir) {
			continue
		}
		t.Watch.add(dir)
		resolved, links, err := pathset.Trace(dir)
		info, statErr := os.Stat(resolved)
		if cmp.Or(err, statErr) != nil {
			continue
		}
		t.Watch.add(resolved)
		// A directory that everyone can write to, such as /tmp, holds more than programs.
		open := info.Mode()&0o002 == 0
		if open && t.add(append(links, resolved)) {
			t.addInstallation(resolved)
		}
		entries, _ := os.ReadDir(resolved)
		for _, e := range entries {
			name, path := e.Name(), filepath.Join(dir, e.Name())
			if !open {
				shared[name] = cmp.Or(shared[name], path)
				continue
			}
			// There may be thousands of those, so they count only if this one would silently replace them.
			if first := shared[name]; first != "" && !found[name] && isProgram(first) {
				t.Programs[first], found[name] = pathset.TraceAll(first), true
			}
			if e.Type().IsRegular() && t.IsPackaged(resolved) {
				found[name] = true
			} else if isProgram(path) {
				if needs := t.addProgram(path); !found[name] {
					t.Programs[path], found[name] = needs, true
				}
			} else if _, err := os.Stat(path); err != nil && !t.IsPackaged(resolved) && !pathset.WithinAny(resolved, t.untrusted) {
				t.Watch.add(path) // a link whose target may be installed later
			}
		}
	}
}

func isProgram(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// add opens paths unless a command could have chosen them.
func (t *toolchains) add(paths []string) bool {
	if slices.ContainsFunc(paths, func(path string) bool { return pathset.WithinAny(path, t.untrusted) }) {
		return false
	}
	t.Paths = append(t.Paths, paths...)
	return true
}

// addProgram opens a program, its interpreter and their installations. It returns what the program
// needs in order to start.
func (t *toolchains) addProgram(path string) []string {
	needs := pathset.TraceAll(path)
	if len(needs) == 0 || !t.addExecutable(needs) || t.IsPackaged(needs[len(needs)-1]) {
		return needs
	}
	if filepath.Base(needs[len(needs)-1]) == "rustup" || filepath.Base(path) == "rustup" {
		t.addRustup()
	}
	if m := shebang.FindSubmatch(head(path)); m != nil {
		interpreter := pathset.TraceAll(string(m[1]))
		t.addExecutable(interpreter)
		needs = append(needs, interpreter...)
	}
	return needs
}

// addExecutable opens a file and the links to it. Each of them may be in an installation: the interpreter
// of a virtual environment is a link to that of another.
func (t *toolchains) addExecutable(chain []string) bool {
	if !t.add(chain) {
		return false
	}
	for i, path := range chain {
		dir := filepath.Dir(path)
		switch {
		case i == len(chain)-1 || t.IsPackaged(path) || t.Watch.files[dir] != nil:
		case pathset.Within(path, "/etc"): // /etc/alternatives has hundreds of links
			t.Watch.add(dir)
		default:
			t.Watch.add(path)
		}
		if isProgram(path) {
			t.addInstallation(dir)
		}
	}
	return true
}

// addInstallation opens the installation that a directory of programs belongs to.
func (t *toolchains) addInstallation(dir string) {
	if t.seen[dir] || t.IsPackaged(dir) {
		return
	}
	t.seen[dir] = true
	prefix, parts := filepath.Dir(dir), slices.Clone(prefixParts)
	switch {
	case isRelease(dir):
		t.add([]string{dir})
		return
	case !slices.Contains([]string{"bin", "sbin", "condabin", "shims"}, filepath.Base(dir)):
		return
	case prefix == t.Home || filepath.Base(prefix) == ".local" || slices.Contains(pathset.TraceAll(t.Home+"/.local"), prefix):
		parts = userParts
	case isRelease(prefix):
		t.add([]string{prefix})
	default:
		for marker, more := range markedParts {
			if len(pathset.Matching(prefix, marker)) > 0 {
				parts = append(parts, more...)
			}
		}
	}
	for _, part := range pathset.Matching(prefix, parts...) {
		t.add(pathset.TraceAll(part))
	}
	// Without its variable, a version manager would look for its versions in the command's own home.
	if shims := pathset.Matching(prefix, "shims/*"); len(shims) > 0 && isProgram(shims[0]) && !pathset.WithinAny(shims[0], t.untrusted) {
		if m := shimRoot.FindStringSubmatch(string(head(shims[0]))); m != nil && !t.seen[m[1]] {
			t.seen[m[1]] = true
			t.Env = append(t.Env, m[1]+"="+m[2])
		}
	}
	// The interpreter of a virtual environment may be a copy instead of a link.
	settings, _ := os.ReadFile(filepath.Join(prefix, "pyvenv.cfg"))
	for line := range strings.Lines(string(settings)) {
		if name, value, _ := strings.Cut(line, "="); strings.TrimSpace(name) == "home" {
			if bin := pathset.TraceAll(strings.TrimSpace(value)); len(bin) > 0 && t.add(bin) {
				t.addInstallation(bin[len(bin)-1])
			}
		}
	}
}

// isRelease reports whether a directory holds one release of a program, and is not a user's project.
func isRelease(dir string) bool {
	return versioned.MatchString(filepath.Base(dir)) && len(pathset.Matching(dir, "pyvenv.cfg", ".git")) == 0
}

// addRustup opens the toolchains of rustup, which would look for them in the command's own home.
func (t *toolchains) addRustup() {
	home, _ := os.UserHomeDir()
	dir := cmp.Or(os.Getenv("RUSTUP_HOME"), filepath.Join(home, ".rustup"))
	if parts := pathset.Matching(dir, rustupParts...); filepath.IsAbs(dir) && len(parts) > 0 && !t.seen[dir] {
		t.seen[dir] = true
		t.Env = append(t.Env, "RUSTUP_HOME="+dir)
		t.add(pathset.TraceAll(parts...))
	}
}

// head returns the start of a file, or nil.
func head(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	start := make([]byte, 512)
	n, _ := f.Read(start)
	return start[:n]
}
