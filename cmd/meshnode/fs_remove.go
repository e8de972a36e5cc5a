package main

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newFSRemove(a *app) *cobra.Command {
	var force, recursive bool
	cmd := a.define(command{
		use:   "rm PATH|CID...",
		short: "Remove files and folders",
		details: `Given a CID, rm unpins it, as meshnode unpin does. Garbage collection frees the space
later (see meshnode gc).`,
		example: "meshnode fs rm -r /data/old\nmeshnode fs rm '/data/logs/*.tmp'\nmeshnode fs rm bafybei...",
		args:    atLeast(1, "paths"),
		onNode: func(x *invocation) error {
			paths, err := treeops.ExpandForRemoval(x.ctx, x.tree, x.args)
			if err != nil {
				return pathcheck.Simplify(err)
			}
			return eachPath(x, paths, func(name string) error {
				remove := func() error { return treeops.Remove(x.ctx, x.tree, name, recursive) }
				if id, err := protocol.ParseCID(name); err == nil { // paths start with /
					remove = func() error { return route.Unpin.Call(x.ctx, x.node, route.Pinning{CID: id}) }
				}
				err := remove()
				if force && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, node.ErrNotPinned)) {
					return nil
				}
				return err
			})
		},
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "ignore paths that do not exist")
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "remove folders and their contents")
	return cmd
}
