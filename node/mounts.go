package node

import (
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/protocol"
)

// offerMounts adds protocol.LabelMounts to the node's capabilities, or records why it cannot.
func (n *Node) offerMounts(has protocol.Needs) protocol.Needs {
	switch {
	case n.cfg.Mounts == nil || !slices.Contains(has.Kinds, protocol.Exec):
		n.noMounts = errors.New("only a node that meshnode start runs with --sandbox or --allow-exec serves mounts")
	case !n.hasRoomForLabel(has):
		n.noMounts = errors.New("it has no room for another label; start it with fewer")
	default:
		n.noMounts = command.ProbeMounts(has.Sandbox)
	}
	if n.noMounts == nil {
		return n.withLabel(has, protocol.LabelMounts)
	}
	return has
}

// hasRoomForLabel reports whether the node has its automatic labels, and can have another.
func (n *Node) hasRoomForLabel(has protocol.Needs) bool {
	return len(n.cfg.Labels) < len(has.Labels) && len(has.Labels) < protocol.MaxLabels
}

// withLabel adds an automatic label. The platform stays last.
func (n *Node) withLabel(has protocol.Needs, label string) protocol.Needs {
	has.Labels = slices.Insert(has.Labels, len(n.cfg.Labels), label)
	return has
}

// mounter returns the server for the mounts of commands, or nil.
func (n *Node) mounter() task.Mounter {
	if n.noMounts != nil {
		return nil
	}
	return n.cfg.Mounts(n, n.cfg.Logger)
}
