// Package tree is the feature with which commands mount directories of the shared tree. The packages below it
// present the tree as a file system. The tree itself belongs to the core; see package meshfs.
package tree

import (
	"errors"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/protocol"
)

// ErrNoMounter is why a node that runs no commands, or that is embedded in a program, serves no mounts.
var ErrNoMounter = errors.New("only a node that meshnode start runs with --sandbox or --allow-exec serves mounts")

// Feature returns the feature, and why commands cannot have mounts, or nil. It calls newMounter only if they can.
func Feature(host *commands.Host, newMounter func() commands.Mounter) (f core.Feature, unavailable error) {
	if !host.IsAllowed() {
		return f, ErrNoMounter
	}
	if err := command.ProbeMounts(host.Tenants.Confines()); err != nil {
		return f, err
	}
	host.Mounter = newMounter()
	f.Offer.Labels = []string{protocol.LabelMounts}
	return f, nil
}
