package main

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

func newFSList(a *app) *cobra.Command {
	var long, roots bool
	cmd := a.define(command{
		use:   "ls [PATH...]",
		short: "List files and folders of the shared tree",
		details: `Folder names end in /, and symbolic links in @. With --roots, ls lists all retained
content, including pinned content without a path, as meshnode pins does.`,
		example: "meshnode fs ls /data\nmeshnode fs ls -l '/data/logs/*.gz'\nmeshnode fs ls --roots",
		json:    true,
		onNode: func(x *invocation) error {
			if !roots {
				noteBehind(x)
				return pathcheck.Simplify(listNames(x, long))
			}
			if len(x.args) > 1 {
				return x.usagef("--roots takes at most one CID, not %s", quantity.Count(len(x.args), "argument"))
			}
			return printPins(x)
		},
	})
	cmd.Flags().BoolVarP(&long, "long", "l", false, "show mode, copies, size, time and CID")
	cmd.Flags().BoolVar(&roots, "roots", false, "list retained content and why it is kept")
	acceptUnixFlags(cmd, "human-readable", "all")
	return cmd
}

func listNames(x *invocation, long bool) error {
	args, err := treeops.Expand(x.ctx, x.tree, x.args)
	if err != nil {
		return err
	}
	whole := len(args) > 1 || slices.ContainsFunc(x.args, treeops.HasWildcard) || !slices.Equal(args, x.args) // print full paths
	if len(args) == 0 {
		args = []string{"/"}
	}
	all := []node.FileInfo{}
	stat, list := x.tree.Stat, x.tree.List
	if long || x.json {
		stat, list = x.tree.StatHolders, x.tree.ListHolders
	}
	err = eachPath(x, args, func(name string) error {
		info, err := stat(x.ctx, name)
		if err != nil {
			return err
		}
		in := []node.FileInfo{info}
		if info.Kind == node.KindFolder {
			if in, err = list(x.ctx, name); err != nil {
				return err
			}
			if len(args) > 1 && !x.json && !long {
				fmt.Fprintf(x.out, "%s:\n", termtext.Printable(info.Path))
			}
		}
		all = append(all, in...)
		if !x.json && !long {
			for _, i := range in {
				shown := path.Base(i.Path)
				if whole && info.Kind != node.KindFolder {
					shown = i.Path
				}
				fmt.Fprintln(x.out, shownName(shown, i))
			}
		}
		return nil
	})
	switch {
	case x.json:
		return errors.Join(render.JSON(x.out, all), err)
	case long:
		return printRows(x, longRows(all, whole), err)
	}
	return err
}
