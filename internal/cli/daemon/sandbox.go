package daemon

import "github.com/meshnode/meshnode/node"

// execMode describes how a node runs native commands, and returns the flag that gives another node
// the same mode.
func execMode(cfg *node.Config) (text, flag string) {
	switch {
	case cfg.Sandbox != nil && cfg.Sandbox.Network:
		return "native commands run in a sandbox, with the network on request", " --sandbox"
	case cfg.Sandbox != nil:
		return "native commands run in a sandbox", " --sandbox"
	case cfg.AllowExec:
		return "native commands are allowed", " --allow-exec"
	}
	return "native commands are refused (--sandbox, --allow-exec)", ""
}
