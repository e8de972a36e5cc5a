//go:build !linux

package machine

import "runtime"

// Layers reports the isolation features. Most of them exist only on Linux.
func Layers() []Layer {
	var out []Layer
	for _, name := range []string{
		"user namespaces", "mount namespaces", "process namespaces", "network namespaces", "Landlock", "seccomp", "no new privileges", "control groups",
	} {
		out = append(out, Layer{Name: name, Text: "does not exist on " + runtime.GOOS})
	}
	return append(out, Layer{Name: "resource limits", Works: true})
}
