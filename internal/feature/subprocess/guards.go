package subprocess

// Guards describe the restrictions that this system puts on a pool's children and their programs.
type Guards struct {
	Nice int // their niceness relative to the node
	// DieWithNode reports that no program outlives a killed node, even in an infinite loop.
	DieWithNode bool
}

// SystemGuards returns the restrictions that apply on this system.
func SystemGuards() Guards { return Guards{Nice: niceness, DieWithNode: deathSignals} }
