package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/progress"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/treeops"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

func newFSPut(a *app) *cobra.Command {
	var o node.PutOptions
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "put LOCAL... PATH",
		Short: "Upload files and folders to the shared tree",
		Long: `Upload files and folders to the shared tree.

PATH is a new path or an existing folder. LOCAL may be - for standard input, or DIR/. for
a directory's contents. The command returns once the copies are stored, and warns if too
few nodes have room. --force skips files with the same content, so it also resumes an
interrupted upload.`,
		Example: "meshnode fs put photos /\nmeshnode fs put --force photos/. /photos\npg_dump db | meshnode fs put - /backup/db.sql",
		Args:    atLeast(2, "one or more local paths and a path in the tree"),
		RunE: a.onTree(func(cmd *cobra.Command, args []string, t *localapi.Tree) error {
			for _, name := range args[:len(args)-1] {
				if name == "-" && len(args) > 2 {
					return clierr.Usage(cmd, errors.New("- (standard input) must be the only source"))
				}
			}
			if args[0] == "-" {
				return putInput(cmd, t, args[1], o)
			}
			args, inside, err := treeops.ExpandDots(cmd.Context(), t, args)
			if err != nil {
				return err
			}
			if err := treeops.CheckCollisions(args[:len(args)-1], treeops.ListLocal); err != nil {
				return err
			}
			var all node.Transferred
			var moved int64
			show := progress.New(os.Stderr, "putting")
			err = forEachSource(cmd, t, args, func(src, dst string) error {
				if !utf8.ValidString(src) {
					return clierr.WithHint(fmt.Errorf("the name %q is not valid UTF-8, which the tree requires", src), "rename it, or store it with meshnode add, which accepts any name")
				}
				before, o := moved, o
				o.KeepLink = inside[src]
				if err := pathcheck.Exists(src); err != nil && !o.KeepLink { // a link may dangle
					return err
				}
				done, err := t.Put(cmd.Context(), src, dst, o, func(bytes, total int64) {
					moved = before + bytes
					if len(args) > 2 { // the overall total is unknown
						total = 0
					}
					show.Bytes(moved, total)
				})
				addMoved(&all, done)
				if all.CopiesWanted == 0 || done.Copies-done.CopiesWanted < all.Copies-all.CopiesWanted {
					all.Copies, all.CopiesWanted = done.Copies, done.CopiesWanted
				}
				if errors.Is(err, fs.ErrExist) {
					return clierr.WithHint(pathcheck.Simplify(err), "nothing was changed; --force replaces files and resumes an interrupted put")
				}
				if info, gone := os.Stat(src); err != nil && !errors.Is(err, node.ErrInput) && gone == nil && info.IsDir() && treeops.IsFolder(cmd.Context(), t, dst) {
					treeops.PrintResumeHint("put", src+"/.", dst)
				}
				return err
			})
			show.Close()
			warnFewCopies(all.Copies, all.CopiesWanted, o.Copies, os.Stderr)
			if asJSON {
				err = errors.Join(render.JSON(cmd.OutOrStdout(), all), err)
			}
			return err
		}),
	}
	copiesFlag(cmd, &o.Copies, "number of nodes that store each file")
	cmd.Flags().BoolVarP(&o.Force, "force", "f", false, "replace existing files, or resume an interrupted upload")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func putInput(cmd *cobra.Command, t *localapi.Tree, name string, o node.PutOptions) error {
	if strings.HasSuffix(name, "/") {
		return clierr.Usage(cmd, errors.New("PATH must end in a file name when reading standard input"))
	}
	if err := treeops.CheckAbsent(cmd.Context(), t, name, o.Force); err != nil {
		return err
	}
	if _, err := t.Write(cmd.Context(), node.FileInfo{Path: name, Mode: 0o644, ModTime: time.Now(), Copies: o.Copies, New: !o.Force}, cmd.InOrStdin()); err != nil {
		return pathcheck.HintMissingParent(err, name)
	}
	if is, err := t.StatHolders(cmd.Context(), name); err == nil {
		warnFewCopies(len(is.Holders), is.CopiesWanted, o.Copies, os.Stderr)
	}
	return nil
}

func newFSGet(a *app) *cobra.Command {
	var force, asJSON bool
	cmd := &cobra.Command{
		Use:   "get PATH [LOCAL]",
		Short: "Download a file or folder from the shared tree",
		Long: `Download a file or folder from the shared tree.

LOCAL defaults to the current directory. PATH may be a pattern, or DIR/. for a folder's
contents. The node writes the files, as its own user. --force skips files with the same
size and time, so it also resumes an interrupted download.`,
		Example: "meshnode fs get /data/logs\nmeshnode fs get '/data/logs/*.gz' copies\nmeshnode fs get --force /data/logs/. logs",
		Args:    between(1, 2, "a path in the tree and an optional local path"),
		RunE: a.onTree(func(cmd *cobra.Command, args []string, t *localapi.Tree) error {
			found, err := treeops.Expand(cmd.Context(), t, args[:1])
			if err != nil {
				return err
			}
			to := firstOr(args[1:], ".")
			if info, err := os.Stat(to); len(found) > 1 && (err != nil || !info.IsDir()) {
				return clierr.WithHint(fmt.Errorf("%s is not a directory, so it cannot take %d matches", to, len(found)), "create it first: mkdir -p "+render.ShellQuote(to))
			}
			if err := treeops.CheckCollisions(found, treeops.ListTree(cmd.Context(), t)); err != nil {
				return err
			}
			var all node.Transferred
			show := progress.New(os.Stderr, "getting")
			err = eachPath(cmd, found, func(name string) error {
				before := all.Bytes
				done, err := treeops.Download(cmd.Context(), t, name, to, force, func(bytes, total int64) {
					if len(found) > 1 { // the overall total is unknown
						total = 0
					}
					show.Bytes(before+bytes, total)
				})
				addMoved(&all, done)
				return err
			})
			show.Close()
			if asJSON && (err == nil || len(found) > 1) {
				err = errors.Join(render.JSON(cmd.OutOrStdout(), all), err)
			}
			return err
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "replace existing files, or resume an interrupted download")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// addMoved adds one transfer to a total.
func addMoved(all *node.Transferred, one node.Transferred) {
	all.Files, all.Folders, all.Links = all.Files+one.Files, all.Folders+one.Folders, all.Links+one.Links
	all.Bytes, all.Skipped = all.Bytes+one.Bytes, all.Skipped+one.Skipped
}

func newFSCat(a *app) *cobra.Command {
	var offset, length int64
	cmd := &cobra.Command{
		Use:   "cat PATH...",
		Short: "Print files from the shared tree",
		Long: `Print files from the shared tree.

Files are printed in order. Symbolic links are followed within the tree.`,
		Example: "meshnode fs cat /data/logs/a.log | tail\nmeshnode fs cat /data/big --offset 1000000 --length 100",
		Args:    atLeast(1, "paths"),
		RunE: a.onMatches(func(cmd *cobra.Command, args []string, t *localapi.Tree) error {
			if offset < 0 || cmd.Flags().Changed("length") && length < 0 {
				return clierr.Usage(cmd, errors.New("--offset and --length must not be negative"))
			}
			return eachPath(cmd, args, func(name string) error {
				info, err := node.ResolveTree(cmd.Context(), t, name)
				if err != nil {
					return err
				}
				return t.Read(cmd.Context(), info, offset, length, cmd.OutOrStdout())
			})
		}),
	}
	cmd.Flags().Int64Var(&offset, "offset", 0, "first byte to print")
	cmd.Flags().Int64Var(&length, "length", -1, "number of bytes to print; by default, all")
	return cmd
}
