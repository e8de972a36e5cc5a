package native

import (
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Executable describes a local file, if it is a compiled program with the right to run.
func Executable(name, local string) (Program, bool) {
	if info, err := os.Stat(local); err != nil || info.Mode()&0o111 == 0 {
		return Program{}, false
	}
	p, ok := readHeader(local)
	p.Name = name
	return p, ok
}

// Misfit says why one of the workers cannot run a program, or returns "". It serves jobs whose nodes are already chosen.
func Misfit(p Program, required []string, workers []Worker) string {
	usesOwnGlibc := slices.Contains(required, protocol.LabelImages)
	for _, w := range workers {
		_, hasPlatform := choose(p.Platform, []Worker{w})
		switch {
		case w.isUnknown():
		case !hasPlatform:
			return fmt.Sprintf("%q is built for the platform %s, but node %q has %s", p.Name, p.Platform, w.Name, w.platform())
		case !usesOwnGlibc && w.isTooOldFor(p):
			return fmt.Sprintf("%q needs glibc 2.%d, but node %q has 2.%d", p.Name, p.Glibc, w.Name, w.glibc())
		}
	}
	return ""
}
