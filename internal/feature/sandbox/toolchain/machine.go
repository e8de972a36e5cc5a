// Package toolchain finds the files that the programs in a search path need, so that a sandbox can open them.
//
// Concurrency: the result of a search is read-only.
package toolchain

import "github.com/meshnode/meshnode/internal/feature/sandbox/pathset"

// PackagedPaths hold the system's programs and libraries, and descriptions of the hardware. They are not
// searched for private files. The kernel guards the private entries of other processes in /proc.
var PackagedPaths = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/nix/store",
	"/var/cache/fontconfig", "/var/lib/texmf", "/var/lib/ghostscript",
	"/proc", "/sys/bus", "/sys/class", "/sys/devices", "/sys/fs/cgroup", "/sys/kernel/mm", "/sys/module",
	"/dev/random", "/dev/urandom",
}

// Machine says which of a machine's files are the owner's.
type Machine struct {
	Home  string   // the owner's, or ""
	Local []string // what the owner has set up, even below a packaged path
}

// IsPackaged reports whether a path belongs to the system, and so needs no search for private files.
func (m Machine) IsPackaged(path string) bool {
	inHome := m.Home != "" && pathset.Within(path, m.Home)
	return pathset.WithinAny(path, PackagedPaths) && !pathset.WithinAny(path, m.Local) && !inHome
}
