package usage

import (
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// tree is the state of a subprocess and of its descendants.
type tree struct{ root, descendants reading }

// reading is the state of some processes.
type reading struct {
	cpu    time.Duration // so far, including earlier programs of the same subprocess
	memory int64         // resident bytes; a page that several processes share counts for each
}

// of returns the part of the tree that runs a program.
func (t tree) of(p Program) reading {
	if p.Module {
		return t.root
	}
	return t.descendants
}

// readTree measures a subprocess. It reads each process before its children, so one that is reaped meanwhile does
// not count twice.
func readTree(pid int) (t tree, alive bool) {
	root, err := proc.Read(pid)
	if err != nil {
		return tree{}, false
	}
	t.root = reading{root.CPU, root.Resident}
	t.descendants.cpu = root.Reaped
	for _, p := range proc.Descendants(pid) {
		t.descendants.cpu += p.CPU + p.Reaped
		t.descendants.memory += p.Resident
	}
	return t, true
}
