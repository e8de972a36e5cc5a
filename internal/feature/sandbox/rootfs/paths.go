//go:build linux && (amd64 || arm64)

package rootfs

// ScratchPaths are where a command with namespaces finds the directories that all programs share on other systems.
var ScratchPaths = []string{"/tmp", "/var/tmp"}

// ShmPath holds POSIX shared memory.
const ShmPath = "/dev/shm"

// StandardLinks are the links in /dev, with their targets.
var StandardLinks = map[string]string{
	"/dev/fd": "/proc/self/fd", "/dev/stdin": "/proc/self/fd/0", "/dev/stdout": "/proc/self/fd/1", "/dev/stderr": "/proc/self/fd/2",
	"/dev/ptmx": "pts/ptmx",
}

// TemporaryMounts returns the writable mounts of a view whose contents are never returned.
func (l *Layout) TemporaryMounts() []string {
	if l.Root != nil {
		return []string{ShmPath, "/"}
	}
	return append([]string{ShmPath}, ScratchPaths...)
}
