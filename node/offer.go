package node

import (
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/envsetup"
	"github.com/meshnode/meshnode/internal/exec/netns"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/protocol"
)

// offer is what a node can do for tasks on this machine. Unlike the rest of its capabilities, these
// labels take a probe of the system.
type offer struct {
	protocol.Needs
	noMounts      error // why commands cannot mount the shared tree
	noImages      error // why commands cannot run in images
	noRankNetwork error // why ranks cannot have a private network

	ownLabels int // the user's labels, which come first
}

// probeOffer returns the capabilities of c, with a label for each feature that works here.
func probeOffer(c Config) *offer {
	o := &offer{Needs: c.capabilities(), ownLabels: len(c.Labels)}
	runsCommands := slices.Contains(o.Kinds, protocol.Exec)
	if runsCommands && c.Mounts != nil {
		o.noMounts = o.add(protocol.LabelMounts, command.ProbeMounts)
	} else {
		o.noMounts = errors.New("only a node that meshnode start runs with --sandbox or --allow-exec serves mounts")
	}
	if runsCommands && !c.NoAccess {
		if err := o.add(protocol.LabelAccess, command.ProbePorts); err != nil {
			c.Logger.Warn("this node takes no jobs with a port or a shell", "error", err)
		}
	}
	if runsCommands {
		o.insert(protocol.LabelRanks)
		o.noRankNetwork = o.add(protocol.LabelRankNetwork, netns.Probe)
		o.noImages = o.add(protocol.LabelImages, func(confined bool) error { return sandbox.ProbeImages(c.Dir, confined) })
		for _, label := range envsetup.Labels() {
			o.insert(label)
		}
	}
	return o
}

// add adds an automatic label if its probe succeeds.
func (o *offer) add(label string, probe func(confined bool) error) error {
	if err := probe(o.Sandbox); err != nil {
		return err
	}
	o.insert(label)
	return nil
}

// insert adds an automatic label as the least important one; see protocol.Needs.Fitted.
func (o *offer) insert(label string) { o.Labels = slices.Insert(o.Labels, o.ownLabels, label) }
