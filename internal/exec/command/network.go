package command

import "github.com/meshnode/meshnode/internal/exec/netns"

// Network connects a command to the other ranks of its job. The zero value changes nothing.
type Network struct {
	// Env has defaults, which the run's variables override.
	Env []string
	// Private, if set, is the command's only network. The command then gets a child that serves no other run.
	Private *netns.Config
}

// confineToPrivateNetwork keeps a sandbox that permits the machine's network from sharing it.
func (s *Setup) confineToPrivateNetwork() {
	if s.Network.Private == nil || s.Sandbox == nil {
		return
	}
	s.Sandbox = s.Sandbox.Clone()
	s.Sandbox.Proxied = s.Sandbox.Network
	s.Sandbox.Network = false
}
