package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/meshfs"
	"github.com/meshnode/meshnode/node"
)

func newFSPut(a *app) *cobra.Command {
	var o node.PutOptions
	cmd := a.define(command{
		use:   "put LOCAL... PATH",
		short: "Upload files and folders to the shared tree",
		details: `PATH is a new path or an existing folder. LOCAL may be a URL, - for standard input, or
DIR/. for a directory's contents. The command returns once the copies are stored, and warns
if too few nodes have room. A file that does not fit on one node is spread over several.
--force skips files with the same content, so it also resumes an interrupted upload.
A credential, such as .env, is left out unless it is the only source, and the status is then 1.`,
		example: "meshnode fs put photos /\nmeshnode fs put --force photos/. /photos\npg_dump db | meshnode fs put - /backup/db.sql",
		args:    atLeast(2, "one or more local paths and a path in the tree"),
		json:    true,
		onNode: onTree(func(x *invocation) error {
			if len(x.args) > 2 && slices.Contains(x.args[:len(x.args)-1], "-") {
				return x.usagef("- (standard input) must be the only source")
			}
			if x.args[0] == "-" {
				return putInput(x, x.args[1], o)
			}
			args, inside, err := treeops.ExpandDots(x.ctx, x.tree, x.args)
			if err != nil {
				return err
			}
			if err := treeops.CheckSources(args[:len(args)-1]); err != nil {
				return err
			}
			var all node.Transferred
			var moved int64
			urls := &treeops.Importer{Node: x.node, Remote: &x.remote}
			defer input.SaveIndex(&urls.Index, os.Stderr)
			show := progress.New(os.Stderr, "putting")
			err = forEachSource(x, args, func(src, dst string) error {
				before := moved
				report := func(bytes, total int64) {
					moved = before + bytes
					if len(args) > 2 { // the overall total is unknown
						total = 0
					}
					show.Bytes(moved, total)
				}
				if location.IsRemote(src) {
					return urls.Put(x.ctx, src, dst, o, report, func(done node.Transferred) { addMoved(&all, done) })
				}
				if !utf8.ValidString(src) {
					return cause.WithHint(fmt.Errorf("the name %q is not valid UTF-8, which the tree requires", src),
						"rename it, or store it with meshnode add, which accepts any name")
				}
				o := o
				o.KeepLink = inside[src]
				if err := pathcheck.Exists(src); err != nil && !o.KeepLink { // a link may dangle
					return err
				}
				check := credfile.CheckTarget
				if o.KeepLink {
					check = credfile.Check
				}
				mayBeUnnamed := inside[src] || len(args) > 2 // it may come from DIR/. or a shell pattern
				if withheld, isWithheld := check(src); isWithheld && mayBeUnnamed {
					return meshfs.WithheldError(withheld)
				}
				done, err := x.tree.Put(x.ctx, src, dst, o, report)
				addMoved(&all, done)
				if errors.Is(err, fs.ErrExist) {
					return cause.WithHint(pathcheck.Simplify(err), "it was not changed; --force replaces files and resumes an interrupted put")
				}
				if info, gone := os.Stat(src); err != nil && !errors.Is(err, node.ErrInput) &&
					gone == nil && info.IsDir() && treeops.IsDir(x.ctx, x.tree, dst) {
					treeops.PrintResumeHint("put", src+"/.", dst)
				}
				return err
			})
			show.Close()
			if all.Spread > 0 {
				noteSpread(quantity.Count(all.Spread, "file"), all.SegmentCopies, o.Spread, os.Stderr)
			}
			if all.CopiesWanted > 0 {
				warnFewCopies(x, all.Copies, all.CopiesWanted, o.Copies)
			} else if all.SegmentCopies > 0 && all.SegmentCopies < o.Copies {
				warnFewCopies(x, all.SegmentCopies, min(o.Copies, countStoringNodes(x).live), o.Copies)
			}
			warnOnlyPortable(all.OnlyPortable, os.Stderr)
			return errors.Join(x.printJSON(all, nil), err)
		}),
	})
	copiesFlag(cmd, &o.Copies, "number of nodes that store each file")
	spreadFlag(cmd, &o.Spread)
	cmd.Flags().BoolVarP(&o.Force, "force", "f", false, "replace existing files, or resume an interrupted upload")
	return cmd
}

func putInput(x *invocation, name string, o node.PutOptions) error {
	if strings.HasSuffix(name, "/") {
		return x.usagef("PATH must end in a file name when reading standard input")
	}
	if err := treeops.CheckAbsent(x.ctx, x.tree, name, o.Force); err != nil {
		return err
	}
	info := node.FileInfo{Path: name, Mode: 0o644, ModTime: time.Now(), Copies: o.Copies, Spread: o.Spread, New: !o.Force}
	if _, err := x.tree.Write(x.ctx, info, x.in); err != nil {
		return pathcheck.HintMissingParent(err, name)
	}
	is, _ := x.tree.StatHolders(x.ctx, name) // it only enables the warnings
	if is.Segments != nil {
		noteSpread("it", is.Segments.Copies, o.Spread, os.Stderr)
		warnFewCopies(x, is.Segments.Copies, is.Segments.CopiesWanted, o.Copies)
	} else {
		warnFewCopies(x, len(is.Holders), is.CopiesWanted, o.Copies)
	}
	warnOnlyPortable(is.OnlyPortable, os.Stderr)
	return nil
}

func newFSGet(a *app) *cobra.Command {
	var force bool
	cmd := a.define(command{
		use:   "get PATH [LOCAL]",
		short: "Download a file or folder from the shared tree",
		details: `LOCAL defaults to the current directory, and may be an s3:// URL. PATH may be a pattern, or
DIR/. for a folder's contents. The node writes local files, as its own user. --force skips
files with the same size and time, so it also resumes an interrupted download.`,
		example: "meshnode fs get /data/logs\nmeshnode fs get '/data/logs/*.gz' copies\nmeshnode fs get --force /data/logs/. logs",
		args:    between(1, 2, "a path in the tree and an optional local path"),
		json:    true,
		onNode: onTree(func(x *invocation) error {
			found, err := treeops.Expand(x.ctx, x.tree, x.args[:1])
			if err != nil {
				return err
			}
			to := firstOr(x.args[1:], ".")
			needsLocalDir := len(found) > 1 && !location.IsRemote(to)
			if info, err := os.Stat(to); needsLocalDir && (err != nil || !info.IsDir()) {
				return cause.WithHint(fmt.Errorf("%s is not a directory, so it cannot take %d matches", to, len(found)),
					"create it first: mkdir -p "+shellword.Path(to))
			}
			if err := treeops.CheckCollisions(found, treeops.ListTree(x.ctx, x.tree)); err != nil {
				return err
			}
			if needsLocalDir {
				if err := treeops.CheckFolding(found, to); err != nil {
					return err
				}
			}
			var all node.Transferred
			show := progress.New(os.Stderr, "getting")
			err = eachPath(x, found, func(name string) error {
				before := all.Bytes
				done, err := x.download(name, to, len(found) > 1, force, func(bytes, total int64) {
					if len(found) > 1 { // the overall total is unknown
						total = 0
					}
					show.Bytes(before+bytes, total)
				})
				addMoved(&all, done)
				return err
			})
			show.Close()
			if x.json && (err == nil || len(found) > 1) {
				err = errors.Join(render.JSON(x.out, all), err)
			}
			return err
		}),
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "replace existing files, or resume an interrupted download")
	return cmd
}

// addMoved adds one transfer to a total.
func addMoved(all *node.Transferred, one node.Transferred) {
	all.Files += one.Files
	all.Folders += one.Folders
	all.Links += one.Links
	all.Bytes += one.Bytes
	all.Skipped += one.Skipped
	if one.OnlyPortable {
		all.OnlyPortable = true
	}
	lacksMore := all.CopiesWanted == 0 || one.Copies-one.CopiesWanted < all.Copies-all.CopiesWanted
	if one.CopiesWanted > 0 && lacksMore {
		all.Copies, all.CopiesWanted = one.Copies, one.CopiesWanted
	}
	if one.Spread > 0 {
		all.Spread += one.Spread
		all.SegmentCopies = min(cmp.Or(all.SegmentCopies, one.SegmentCopies), one.SegmentCopies)
	}
}

func newFSCat(a *app) *cobra.Command {
	var offset, length int64
	cmd := a.define(command{
		use:      "cat PATH...",
		short:    "Print files from the shared tree",
		details:  `Files are printed in order. Symbolic links are followed within the tree.`,
		example:  "meshnode fs cat /data/logs/a.log | tail\nmeshnode fs cat /data/big --offset 1000000 --length 100",
		args:     atLeast(1, "paths"),
		verbatim: true,
		onNode: onMatches(func(x *invocation) error {
			if offset < 0 || x.changed("length") && length < 0 {
				return x.usagef("--offset and --length must not be negative")
			}
			return eachPath(x, x.args, func(name string) error {
				info, err := node.ResolveTree(x.ctx, x.tree, name)
				if err != nil {
					return err
				}
				return x.tree.Read(x.ctx, info, offset, length, x.out)
			})
		}),
	})
	cmd.Flags().Int64Var(&offset, "offset", 0, "first byte to print")
	cmd.Flags().Int64Var(&length, "length", -1, "number of bytes to print; by default, all")
	return cmd
}
