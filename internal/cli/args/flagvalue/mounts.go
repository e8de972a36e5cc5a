package flagvalue

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// Mounts is the value of --mount mesh:/PATH:/TARGET[:rw]. The flag may be repeated.
type Mounts []protocol.Mount

func (m *Mounts) Set(text string) error {
	mount, err := api.ParseMount(text)
	if err != nil {
		return err
	}
	all := append(slices.Clip(*m), mount)
	if err := api.CheckMounts(all); err != nil {
		return err
	}
	*m = all
	return nil
}

func (m *Mounts) Type() string   { return "mount" }
func (m *Mounts) String() string { return strings.Join(render.Map(*m, protocol.Mount.String), " ") }
