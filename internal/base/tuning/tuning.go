// Package tuning lets this module's tests change limits of a testnet's nodes that are no part of the public API.
//
//	cfg := testnet.Config{Nodes: 3}
//	tuning.Of(&cfg).Window = 1
package tuning

// Limits replaces some limits of a node. The zero value of a field selects its default.
type Limits struct {
	// Window is how many jobs of one queue a node keeps in memory.
	Window int
	// Majority is that of node.Config.
	Majority bool
	// LosesUnflushed makes a power failure drop the metadata and the small blocks that a node has not flushed.
	LosesUnflushed bool
}

// Holder has the Limits of a configuration. A public type embeds it under an unexported name, and so gains no exported
// field or method.
type Holder struct{ limits Limits }

func (h *Holder) heldLimits() *Limits { return &h.limits }

// Of returns the Limits of a configuration that embeds a Holder.
func Of(config interface{ heldLimits() *Limits }) *Limits { return config.heldLimits() }
