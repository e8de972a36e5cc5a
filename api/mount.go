package api

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// systemDirs cannot be targets, because a shell needs them to start.
var systemDirs = []string{"/", "/bin", "/etc", "/lib", "/lib64", "/usr", "/usr/bin", "/usr/lib", "/usr/lib64"}

// kernelDirs can neither be targets nor contain one.
var kernelDirs = []string{"/dev", "/proc", "/sys"}

// ParseMount parses mesh:/PATH:/TARGET, which may end with :rw or :ro.
func ParseMount(text string) (protocol.Mount, error) {
	paths, inTree := strings.CutPrefix(text, "mesh:")
	paths, writable := strings.CutSuffix(paths, ":rw")
	if !writable {
		paths = strings.TrimSuffix(paths, ":ro")
	}
	colon := strings.LastIndexByte(paths, ':')
	hasTarget := colon >= 0 && path.IsAbs(paths[colon+1:])
	if !inTree || !path.IsAbs(paths) || !hasTarget {
		return protocol.Mount{}, errors.New("a mount must have the form mesh:/PATH:/TARGET or mesh:/PATH:/TARGET:rw")
	}
	return protocol.Mount{Path: path.Clean(paths[:colon]), Target: path.Clean(paths[colon+1:]), Writable: writable}, nil
}

// CheckMounts returns an error if mounts are malformed or too many, or hide each other or the system's files.
func CheckMounts(mounts []protocol.Mount) error {
	for _, m := range mounts {
		inKernelDir := slices.ContainsFunc(kernelDirs, func(dir string) bool { return strings.HasPrefix(m.Target+"/", dir+"/") })
		if inKernelDir || slices.Contains(systemDirs, m.Target) {
			return fmt.Errorf("a mount at %s would hide the system's files; choose another target, such as /data", m.Target)
		}
	}
	return protocol.Require{Mounts: mounts}.Check()
}
