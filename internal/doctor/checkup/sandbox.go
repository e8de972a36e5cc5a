package checkup

import (
	"strings"

	"github.com/meshnode/meshnode/internal/exec/tenant"
)

// Sandbox describes how a node confines native commands.
type Sandbox tenant.Description

// findings describes what commands can reach. A nil s has no findings.
func (s *Sandbox) findings() []Finding {
	if s == nil {
		return nil
	}
	details := "they have no network"
	if s.Network {
		details = "they may use the network on request, including this machine's ports"
	}
	if len(s.Read) > 0 {
		details += "; they may also read " + strings.Join(s.Read, ", ")
	}
	if len(s.Write) > 0 {
		details += "; they may also write " + strings.Join(s.Write, ", ")
	}
	out := []Finding{ok("sandbox", "commands run in a sandbox (Landlock version %d, seccomp); %s", s.ABI, details)}
	if s.Root && len(s.Write) > 0 {
		out = append(out, problem("sandbox", Warn, "the node runs as root, so a command can leave set-user-ID root programs in the writable paths",
			"run the node as another user, or mount those paths with nosuid"))
	}
	return out
}
