package disk

import (
	"crypto/sha256"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// networkKinds are the file systems that several machines may share.
var networkKinds = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "lustre"}

// Identity returns a number that all paths of one file system share, on any machine. It returns 0 if the system does
// not tell, as only Linux does.
func Identity(path string) uint64 {
	mounts, mountsErr := os.ReadFile("/proc/self/mountinfo")
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	path, pathErr := filepath.EvalSymlinks(path)
	if mountsErr != nil || bootErr != nil || pathErr != nil {
		return 0
	}
	if path, err := filepath.Abs(path); err == nil {
		return identityIn(string(mounts), string(boot), path)
	}
	return 0
}

// identityIn returns the identity of an absolute path, given the mount table and an ID of the running kernel.
func identityIn(mounts, kernel, path string) uint64 {
	name, longest := "", 0
	for line := range strings.Lines(mounts) {
		// Each line is "ID PARENT DEVICE ROOT POINT OPTIONS... - KIND SOURCE OPTIONS".
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(system) < 2 {
			continue
		}
		point := strings.TrimSuffix(strings.ReplaceAll(mount[4], `\040`, " "), "/") + "/"
		if !strings.HasPrefix(path+"/", point) || len(point) < longest {
			continue
		}
		longest = len(point) // a later mount at the same point covers an earlier one
		name = kernel + mount[2]
		if slices.Contains(networkKinds, system[0]) {
			name = serverOf(system[1])
		}
	}
	if name == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// serverOf returns the server in a source such as "host:/users/ada" or "//host/share". Its exports fail together.
func serverOf(source string) string {
	server, _, _ := strings.Cut(strings.TrimLeft(source, "/"), "/")
	return server
}
