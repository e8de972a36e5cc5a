package sandbox

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// systemPaths hold programs, libraries, their settings and descriptions of the hardware. Landlock
// itself guards the private entries of other processes in /proc.
var systemPaths = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/opt", "/nix/store", "/etc",
	"/etc/resolv.conf", // often a link into /run
	"/var/cache/fontconfig", "/var/lib/texmf", "/var/lib/ghostscript",
	"/proc", "/sys/bus", "/sys/class", "/sys/devices", "/sys/fs/cgroup", "/sys/kernel/mm", "/sys/module",
	"/dev/random", "/dev/urandom",
}

// defaultPaths returns what every command may read: the system's paths, and the programs in the
// search path with their runtimes.
func defaultPaths(nodeDir, home, searchPath string) []string {
	hidden := append(privateFiles("/etc"), nodeDir)
	var homes []string
	if home != "" {
		homes = []string{home}
	}
	var paths []string
	for _, path := range resolveAll(systemPaths) {
		if !withinAny(path, paths) {
			paths = append(paths, without(path, slices.Concat(hidden, homes))...)
		}
	}
	for _, path := range resolveAll(programPaths(searchPath)) {
		// Programs may be below the home directory, but must not expose all of it.
		if !withinAny(path, paths) && !within(home, path) {
			paths = append(paths, without(path, hidden)...)
		}
	}
	return paths
}

// resolveAll resolves the paths that exist.
func resolveAll(paths []string) []string {
	var found []string
	for _, path := range paths {
		if path, err := Resolve(path); err == nil {
			found = append(found, path)
		}
	}
	return found
}

// ownHome returns the user's home directory, or "". The "home" of a service account is often a
// system directory that it does not own.
func ownHome() string {
	home, err := os.UserHomeDir()
	if err == nil {
		home, err = Resolve(home)
	}
	var st syscall.Stat_t
	if err != nil || home == "/" || syscall.Stat(home, &st) != nil || int(st.Uid) != os.Geteuid() {
		return ""
	}
	return home
}

// privateFiles returns the entries below dir that this user can read but other users cannot. For
// root, these include /etc/shadow and the host's keys.
func privateFiles(dir string) []string {
	var private []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := d.Info(); err != nil || info.Mode()&0o004 != 0 {
			return nil
		}
		if unix.Access(path, unix.R_OK) == nil || d.IsDir() && unix.Access(path, unix.X_OK) == nil {
			private = append(private, path)
		}
		if d.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return private
}

// without returns paths that cover everything below path except the hidden entries. Landlock has no
// rule that denies, so a directory with a hidden descendant is replaced by its other entries.
func without(path string, hidden []string) []string {
	if withinAny(path, hidden) {
		return nil
	}
	if !slices.ContainsFunc(hidden, func(h string) bool { return within(h, path) }) {
		return []string{path}
	}
	var paths []string
	entries, _ := os.ReadDir(path) // an unreadable directory grants nothing
	for _, e := range entries {
		if e.Type() != fs.ModeSymlink { // access depends on a link's target
			paths = append(paths, without(filepath.Join(path, e.Name()), hidden)...)
		}
	}
	return paths
}

// programPaths returns the directories of a search path, and the Python installations that they
// belong or link to.
func programPaths(searchPath string) []string {
	var paths []string
	for _, dir := range filepath.SplitList(searchPath) {
		// A directory that everyone can write to, such as /tmp, holds more than programs.
		if info, err := os.Stat(dir); err != nil || !filepath.IsAbs(dir) || info.Mode()&0o002 != 0 {
			continue
		}
		paths = append(paths, dir)
		prefix := filepath.Dir(filepath.Clean(dir))
		if filepath.Base(dir) == "shims" && exists(prefix, "versions") { // pyenv, rbenv and the like
			paths = append(paths, below(prefix, "bin", "libexec", "plugins", "pyenv.d", "version", "versions")...)
		}
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), "python3") {
				continue
			}
			paths = append(paths, pythonPaths(prefix)...)
			if target, err := Resolve(filepath.Join(dir, e.Name())); err == nil {
				paths = append(paths, pythonPaths(filepath.Dir(filepath.Dir(target)))...)
			}
		}
	}
	return paths
}

// pythonPaths returns the parts of the Python installation or virtual environment in prefix, if
// there is one. It omits prefix itself, which may be a project or ~/.local.
func pythonPaths(prefix string) []string {
	libs, _ := os.ReadDir(filepath.Join(prefix, "lib"))
	if !slices.ContainsFunc(libs, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "python3") }) {
		return nil
	}
	paths := below(prefix, "bin", "include", "lib", "lib64", "pyvenv.cfg")
	if exists(prefix, "conda-meta") {
		paths = append(paths, below(prefix, "libexec", "share", "ssl")...)
	}
	settings, _ := os.ReadFile(filepath.Join(prefix, "pyvenv.cfg"))
	for line := range strings.Lines(string(settings)) {
		// The interpreter of a virtual environment may be a copy instead of a link.
		if name, value, _ := strings.Cut(line, "="); strings.TrimSpace(name) == "home" {
			if bin := strings.TrimSpace(value); filepath.IsAbs(bin) {
				paths = append(paths, below(filepath.Dir(bin), "bin", "include", "lib", "lib64")...)
			}
		}
	}
	return paths
}

func below(dir string, names ...string) []string {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
