package main

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newFSRemove(a *app) *cobra.Command {
	var force, recursive bool
	cmd := &cobra.Command{
		Use:   "rm PATH|CID...",
		Short: "Remove files and folders",
		Long: `Remove files and folders.

Given a CID, rm unpins it, as meshnode unpin does. Garbage collection frees the space
later (see meshnode gc).`,
		Example: "meshnode fs rm -r /data/old\nmeshnode fs rm '/data/logs/*.tmp'\nmeshnode fs rm bafybei...",
		Args:    atLeast(1, "paths"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			t := c.Tree()
			args, err := treeops.ExpandForRemoval(cmd.Context(), t, args)
			if err != nil {
				return pathcheck.Simplify(err)
			}
			return eachPath(cmd, args, func(name string) error {
				remove := func() error { return treeops.Remove(cmd.Context(), t, name, recursive) }
				if id, err := protocol.ParseCID(name); err == nil { // paths start with /
					remove = func() error { return route.Unpin.Call(cmd.Context(), c, route.Pinning{CID: id}) }
				}
				err := remove()
				if force && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, node.ErrNotPinned)) {
					return nil
				}
				return err
			})
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "ignore paths that do not exist")
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "remove folders and their contents")
	return cmd
}
