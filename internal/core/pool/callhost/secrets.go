package callhost

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// secrets returns the secrets that a session names. It fails with api.ErrInput.
func (h *Host) secrets(spec api.CallSpec) ([]protocol.Secret, error) {
	switch {
	case len(spec.Secrets) == 0:
		return nil, nil
	case spec.Func != "":
		return nil, fmt.Errorf("%w: only a command can receive secrets in a session of calls", api.ErrInput)
	case spec.Inside != "": // the caller may be another member's code
		return nil, fmt.Errorf("%w: a worker cannot name secrets, because they belong to the owner of the node that it runs on", api.ErrInput)
	}
	return h.cfg.Secrets.Lookup(spec.Secrets)
}
