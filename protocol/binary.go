package protocol

import (
	"regexp"
	"strings"
)

// platformPattern matches GOOS/GOARCH.
var platformPattern = regexp.MustCompile(`^[a-z0-9]{1,16}/[a-z0-9]{1,16}$`)

// PlatformLabels returns the automatic labels of the nodes on which a Binary program runs.
func (p *Program) PlatformLabels() []string {
	os, arch, _ := strings.Cut(p.Platform, "/")
	return []string{"os=" + os, "arch=" + arch}
}

// HasBinary reports whether the job ships an executable.
func (m *Manifest) HasBinary() bool {
	for i := range m.Stages {
		for _, p := range m.Stages[i].Programs() {
			if p.Kind == Binary {
				return true
			}
		}
	}
	return false
}
