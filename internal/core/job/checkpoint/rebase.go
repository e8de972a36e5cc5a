package checkpoint

import (
	"context"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// These versions equal no result of VersionOf.
const (
	replacedVersion  merge.Version = "replaced"  // an input as the earlier job was sent it
	contestedVersion merge.Version = "contested" // a path on which ranks differ
)

// Removed is the version of an input that a retry no longer has.
const Removed merge.Version = ""

// VersionOf identifies a file or a link for Rebase.
func VersionOf(e fileset.Entry) merge.Version {
	switch {
	case e.Link != "":
		return merge.Version("link " + e.Link)
	case e.Size == 0:
		return "empty"
	}
	return merge.Version("file " + e.Content.String())
}

// Rebase merges a local checkpoint with the inputs that a retry has changed, which are named as in the task's
// directory. Those are the side merge.Ours. It returns the checkpoint without what has lost, and the conflicts.
func (s *Service) Rebase(ctx context.Context, root protocol.CID, inputs merge.Listing, winner merge.Outcome, put dag.Putter) (
	_ protocol.CID, conflicts []string, err error,
) {
	if _, notArchive := storage.NewFile(ctx, s.cfg.Store, root); notArchive == nil { // it has no outputs
		return root, nil, nil
	}
	c, err := readContents(ctx, s.cfg.Store, root)
	if err != nil {
		return "", nil, err
	}

	conflicts, isChanged := c.rebase(inputs, winner)
	if isChanged {
		root, err = c.store(ctx, put, nil) // the previous checkpoint has the replaced files too
	}
	return root, conflicts, err
}

// rebase does the work of Rebase in memory.
func (c *contents) rebase(inputs merge.Listing, winner merge.Outcome) (conflicts []string, isChanged bool) {
	base, saved := merge.Listing{}, merge.Listing{}
	for name := range inputs {
		base[name] = replacedVersion
		saved[name] = replacedVersion
	}
	for _, name := range c.removed {
		delete(saved, name)
	}
	trees := append([]tree{c.common}, slices.Collect(maps.Values(c.own))...)
	for _, t := range trees {
		for name, e := range t {
			switch {
			case e.Folder:
				delete(saved, name)
			case c.isContested(name):
				saved[name] = contestedVersion
			default:
				saved[name] = VersionOf(e)
			}
		}
	}
	for _, outputs := range c.outputs {
		outputs.addVersions(saved)
		trees = append(trees, outputs.common)
	}
	present := maps.Clone(inputs)
	maps.DeleteFunc(present, func(_ string, v merge.Version) bool { return v == Removed })
	merged, conflicts := merge.Merge(base, present, saved, winner)
	if winner != merge.Ours || len(conflicts) == 0 {
		return conflicts, false
	}

	lost := merge.Listing{}
	for _, name := range conflicts {
		lost[name] = replacedVersion
	}
	for _, t := range trees {
		maps.DeleteFunc(t, func(name string, _ fileset.Entry) bool { return lost.Covers(name) })
	}
	isBack := func(name string) bool { return merged[name] != "" }
	c.removed = slices.DeleteFunc(c.removed, isBack)
	for rank, outputs := range c.outputs {
		outputs.removed = slices.DeleteFunc(outputs.removed, isBack)
		c.outputs[rank] = outputs
	}
	return conflicts, true
}

// addVersions adds one rank's outputs to the versions of the other ranks.
func (c contents) addVersions(saved merge.Listing) {
	for _, name := range c.removed {
		if saved[name] == replacedVersion {
			delete(saved, name)
		}
	}
	for name, e := range c.common {
		switch other := saved[name]; {
		case e.Folder:
			if other == replacedVersion {
				delete(saved, name)
			}
		case other == "" || other == replacedVersion:
			saved[name] = VersionOf(e)
		case other != VersionOf(e):
			saved[name] = contestedVersion
		}
	}
}
