package command

import (
	"slices"

	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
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

// confinedMPI keeps MPI from what a sandbox denies. Open MPI and MPICH would copy large messages with
// process_vm_readv. UCX, on which MPICH often runs, would need System V shared memory and datagram Unix sockets.
var confinedMPI = []string{
	"OMPI_MCA_btl_vader_single_copy_mechanism=none", "OMPI_MCA_smsc=^cma", "MPIR_CVAR_CH4_CMA_ENABLE=0", "UCX_TLS=^sysv,posix",
}

// withoutUCX makes MPICH use libfabric. UCX's remaining transport, TCP, fails where loopback is the only interface.
const withoutUCX = "MPIR_CVAR_CH4_NETMOD=ofi"

// resolveNetwork adapts the network of a command to its sandbox. On a private network, the proxy replaces the right
// to the machine's.
func (s *Setup) resolveNetwork() {
	n := &s.Network
	if s.Sandbox != nil {
		isRank := len(n.Env) > 0
		n.Env = slices.Concat(n.Env, confinedMPI)
		if !isRank && !s.Sandbox.Network {
			n.Env = append(n.Env, withoutUCX)
		}
	}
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
