package command

import (
	"slices"

	"github.com/meshnode/meshnode/internal/exec/netns"
)

// Network connects a command to the other ranks of its job. The zero value changes nothing.
type Network struct {
	// Env has defaults, which the run's variables override.
	Env []string
	// Private, if set, is the command's only network. The command then gets a child that serves no other run.
	Private *netns.Config
	// ProxyEnv names the proxy that listens in it. Only a command that could otherwise use the machine's network
	// gets these variables and that listener.
	ProxyEnv []string
}

// resolveNetwork replaces a command's right to the machine's network with the proxy of its private one.
func (s *Setup) resolveNetwork() {
	n := &s.Network
	if n.Private == nil {
		return
	}
	if s.Sandbox != nil && !s.Sandbox.Network {
		n.Private = n.Private.WithoutListener()
		return
	}
	n.Env = slices.Concat(n.Env, n.ProxyEnv)
	if s.Sandbox != nil {
		s.Sandbox = s.Sandbox.Clone()
		s.Sandbox.Network = false
		s.Sandbox.Proxied = true
	}
}
