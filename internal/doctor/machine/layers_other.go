//go:build !linux

package machine

import "runtime"

// Layers are those that a sandbox could use here. What Linux has does not exist
// on other systems.
func Layers() []Layer {
	var out []Layer
	for _, name := range []string{"user namespaces", "mount namespaces", "process namespaces", "network namespaces", "Landlock", "seccomp", "no new privileges", "control groups"} {
		out = append(out, Layer{Name: name, Text: "does not exist on " + runtime.GOOS})
	}
	return append(out, Layer{Name: "resource limits", Works: true})
}
