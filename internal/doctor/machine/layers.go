package machine

// Layer is one layer that a sandbox can be built of.
type Layer struct {
	Name  string
	Works bool
	// Text says why it does not work, or which version it has.
	Text string
}
