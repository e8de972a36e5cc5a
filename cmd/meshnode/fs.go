package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newFS(a *app) *cobra.Command {
	return a.define(command{
		use:   "fs",
		short: "Copy, move, find and remove files in the shared tree",
		details: `Every node of the region sees the same tree of paths, such as /data/logs/a.log. Each file
is stored on three nodes until it is removed. Jobs read it as mesh:/PATH. A node can keep
working while it is offline; if two nodes change the same file, both versions are kept
(see meshnode fs conflicts).

PATH may be a pattern with *, ? and [...]. Quote it so that your shell does not expand it.
For rm and mv, [...] is a pattern only in a name that also has * or ?.`,
		example: `meshnode fs mkdir -p /data/logs
meshnode fs put *.log /data/logs/
meshnode fs ls -l /data/logs
meshnode submit --wait --file mesh:/data/logs report.sh
meshnode fs get /data/logs copy`,
		subcommands: []*cobra.Command{
			newFSPut(a), newFSGet(a), newFSCat(a), newFSList(a), newFSTree(a), newFSStat(a),
			newFSFind(a), newFSUsage(a), newFSMkdir(a), newFSMove(a), newFSCopy(a), newFSRemove(a),
			newFSTrash(a), newFSRestore(a), newFSLink(a), newFSFree(a), newFSConflicts(a),
		},
	})
}

// onTree simplifies the path errors of a command that works on the shared tree, and says if that may be behind.
func onTree(run func(*invocation) error) func(*invocation) error {
	return func(x *invocation) error {
		noteBehind(x)
		return pathcheck.Simplify(run(x))
	}
}

func noteBehind(x *invocation) {
	if st, _ := x.node.Status(x.ctx); st.Behind != nil { // the command itself reports a node that does not answer
		fmt.Fprintln(x.stderr, "meshnode: note: "+render.Behind(st.Behind))
	}
}

// forEachSource calls do with each source in args and its destination. The last argument is the
// target, which must be a directory if there are several sources.
func forEachSource(x *invocation, args []string, do func(src, dst string) error) error {
	sources, dst := args[:len(args)-1], args[len(args)-1]
	if len(sources) > 1 && !strings.HasSuffix(dst, "/") {
		switch info, err := x.tree.Stat(x.ctx, dst); {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		case info.Kind != node.KindFolder:
			return cause.WithHint(fmt.Errorf("%s is not a folder, so it cannot take several sources", dst),
				"create it first: meshnode fs mkdir -p "+shellword.Path(dst))
		}
		dst += "/" // if another node removes the folder meanwhile, the next source must not take its place
	}
	return eachPath(x, sources, func(src string) error {
		to, err := treeops.Destination(x.ctx, x.tree, dst, treeops.SourceName(src))
		if err != nil {
			return err
		}
		return pathcheck.HintMissingParent(do(src, to), to)
	})
}

func newFSMkdir(a *app) *cobra.Command {
	var parents bool
	cmd := a.define(command{
		use:     "mkdir PATH...",
		short:   "Create folders",
		example: "meshnode fs mkdir -p /data/logs/2026",
		args:    atLeast(1, "paths"),
		onNode: onTree(func(x *invocation) error {
			return eachPath(x, x.args, func(name string) error {
				return pathcheck.HintMissingParent(x.tree.Mkdir(x.ctx, name, 0o755, parents), name)
			})
		}),
	})
	cmd.Flags().BoolVarP(&parents, "parents", "p", false, "create missing parent folders, and accept existing ones")
	return cmd
}

func newFSMove(a *app) *cobra.Command {
	var force bool
	cmd := a.define(command{
		use:   "mv SOURCE... TARGET",
		short: "Move or rename files and folders",
		details: `No data is transferred. Moving a folder is not atomic: other nodes can see it partly
moved. A source of the form PATH/. merges the folder's contents into TARGET.`,
		example: "meshnode fs mv /data/logs /archive/\nmeshnode fs mv -f new.csv /data/current.csv",
		args:    atLeast(2, "one or more sources and a target"),
		onNode: onTree(func(x *invocation) error {
			last := len(x.args) - 1
			sources, err := treeops.ExpandForRemoval(x.ctx, x.tree, x.args[:last])
			if err == nil && force {
				err = treeops.CheckConflictTarget(x.ctx, x.tree, sources, x.args[last])
			}
			if err != nil {
				return err
			}
			return placeIn(x, append(sources, x.args[last]), "mv", func(src, dst string) error {
				if err := treeops.CheckAbsent(x.ctx, x.tree, dst, force); err != nil {
					return err
				}
				if !force {
					return x.tree.CopyNew(x.ctx, src, dst, true)
				}
				return x.tree.Rename(x.ctx, src, dst)
			}, func(directory string) error { return x.tree.RemovePermanently(x.ctx, directory, false) })
		}),
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "replace existing files")
	return cmd
}

func newFSCopy(a *app) *cobra.Command {
	var force, recursive bool
	cmd := a.define(command{
		use:     "cp SOURCE... TARGET",
		short:   "Copy files and folders within the tree",
		details: `The copy shares its content with the original, so no data is transferred.`,
		example: "meshnode fs cp -r /data /backup",
		args:    atLeast(2, "one or more sources and a target"),
		onNode: onTree(func(x *invocation) error {
			last := len(x.args) - 1
			sources, err := treeops.Expand(x.ctx, x.tree, x.args[:last])
			if err != nil {
				return err
			}
			return placeIn(x, append(sources, x.args[last]), "cp -r", func(src, dst string) error {
				info, err := x.tree.Stat(x.ctx, src)
				switch {
				case err != nil:
					return err
				case info.Kind == node.KindFolder && !recursive:
					return cause.WithHint(fmt.Errorf("%s is a folder", src), "add -r to copy folders")
				}
				if err := treeops.CheckAbsent(x.ctx, x.tree, dst, force); err != nil {
					return err
				}
				if !force {
					return x.tree.CopyNew(x.ctx, src, dst, false)
				}
				return x.tree.Copy(x.ctx, src, dst)
			}, func(string) error { return nil })
		}),
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "replace existing files")
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "copy folders and their contents")
	return cmd
}

func newFSLink(a *app) *cobra.Command {
	var copies int
	cmd := a.define(command{
		use:   "ln CID|JOB PATH",
		short: "Give a CID or a job's result a path",
		details: `The file is then kept like any other file in the tree. JOB is a job's ID, a prefix of the
ID, or its name. The CID of a folder is not accepted.`,
		example: "meshnode fs ln bafybei... /data/words\nmeshnode fs ln JOB /results/2026-01",
		args:    exactly(2, "a CID or a job, and a path"),
		onNode: func(x *invocation) error {
			noteBehind(x)
			id, err := resolve.File(x.ctx, x.node, x.args[0])
			if err != nil {
				return err
			}
			name, err := treeops.Destination(x.ctx, x.tree, x.args[1], id.String())
			if err != nil {
				return pathcheck.Simplify(err)
			}
			size, err := x.node.Size(x.ctx, id)
			if err != nil {
				return err
			}
			err = x.tree.Link(x.ctx, node.FileInfo{Path: name, CID: id, Size: size, Mode: 0o644, ModTime: time.Now(), Copies: copies})
			return pathcheck.Simplify(pathcheck.HintMissingParent(err, name))
		},
	})
	copiesFlag(cmd, &copies, "number of nodes that store it")
	return cmd
}

// onMatches is like onTree, but expands the patterns in the arguments first.
func onMatches(run func(*invocation) error) func(*invocation) error {
	return onTree(func(x *invocation) (err error) {
		if x.args, err = treeops.Expand(x.ctx, x.tree, x.args); err != nil {
			return err
		}
		return run(x)
	})
}

// placeIn calls place for each source in args. A source that ends in "/." is merged into the
// target. If a directory fails partway, placeIn prints how to resume.
func placeIn(x *invocation, args []string, command string, place treeops.PlaceFunc, done func(directory string) error) error {
	target := args[len(args)-1]
	if err := treeops.CheckCollisions(args[:len(args)-1], treeops.ListTree(x.ctx, x.tree)); err != nil {
		return err
	}
	return forEachSource(x, args, func(src, dst string) error {
		if directory, contents := strings.CutSuffix(src, "/."); contents {
			return treeops.Merge(x.ctx, x.tree, directory, target, place, done)
		}
		err := place(src, dst)
		interrupted := err != nil && !errors.Is(err, os.ErrExist) && !errors.Is(err, node.ErrInput)
		if interrupted && treeops.IsDir(x.ctx, x.tree, src) && treeops.IsDir(x.ctx, x.tree, dst) {
			treeops.PrintResumeHint(command, src+"/.", dst)
		}
		return err
	})
}

// shortForms returns the common fs commands, which also work without the "fs" prefix. The
// top-level cat and get are separate commands, because they also take CIDs.
func shortForms(a *app) []*cobra.Command {
	all := []*cobra.Command{
		newFSPut(a), newFSList(a), newFSTree(a), newFSStat(a), newFSMove(a),
		newFSCopy(a), newFSRemove(a), newFSMkdir(a), newFSUsage(a), newFSFree(a),
	}
	for _, cmd := range all {
		cmd.Long = cmp.Or(cmd.Long, cmd.Short+".") + "\n\nThis is the same as meshnode fs " + cmd.Name() + "."
		cmd.Example = strings.ReplaceAll(cmd.Example, "meshnode fs ", "meshnode ")
	}
	return all
}

func newFSRemove(a *app) *cobra.Command {
	var force, recursive, permanent bool
	cmd := a.define(command{
		use:   "rm PATH|CID...",
		short: "Remove files and folders",
		details: `Removed files stay in the trash for seven days, unless their space is needed; see
meshnode fs restore. Given a CID, rm unpins it, as meshnode unpin does.`,
		example: "meshnode fs rm -r /data/old\nmeshnode fs rm '/data/logs/*.tmp'\nmeshnode fs rm bafybei...",
		args:    atLeast(1, "paths"),
		onNode: func(x *invocation) error {
			noteBehind(x)
			paths, err := treeops.ExpandForRemoval(x.ctx, x.tree, x.args)
			if err != nil {
				return pathcheck.Simplify(err)
			}
			return eachPath(x, paths, func(name string) error {
				remove := func() error { return treeops.Remove(x.ctx, x.tree, name, recursive, permanent) }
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
	cmd.Flags().BoolVar(&permanent, "permanent", false, "skip the trash, so that the next garbage collection frees the space")
	return cmd
}
