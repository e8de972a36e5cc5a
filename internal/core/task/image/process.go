package image

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// A Process is stored in a platform's Env, because a node of an earlier release refuses a request with a new field.
// No release passes an image's variables with this prefix to a command.
const (
	userPrefix       = "MESHNODE_IMAGE_USER="
	stopSignalPrefix = "MESHNODE_IMAGE_STOP_SIGNAL="
)

// Process holds an image's USER and STOPSIGNAL, as its configuration spells them. Both may be empty.
type Process struct{ User, StopSignal string }

// AddTo records the settings in a platform.
func (s Process) AddTo(p *api.ImagePlatform) {
	if s.User != "" {
		p.Env = append(slices.Clip(p.Env), userPrefix+s.User)
	}
	if s.StopSignal != "" {
		p.Env = append(slices.Clip(p.Env), stopSignalPrefix+s.StopSignal)
	}
}

// ProcessOf returns the settings that AddTo has recorded.
func ProcessOf(p *api.ImagePlatform) (s Process) {
	for _, variable := range p.Env {
		if user, found := strings.CutPrefix(variable, userPrefix); found {
			s.User = user
		}
		if signal, found := strings.CutPrefix(variable, stopSignalPrefix); found {
			s.StopSignal = signal
		}
	}
	return s
}
