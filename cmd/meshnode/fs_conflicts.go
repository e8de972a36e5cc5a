package main

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// conflictFile is a row of fs conflicts.
type conflictFile struct {
	node.FileInfo
	Original string `json:"original"` // the path that it conflicts with, or "" if that is unknown
}

// asConflict reports whether info is a conflict file. A long name may have been shortened, so the
// original that the node recorded takes precedence over the one in the name.
func asConflict(info node.FileInfo) (conflictFile, bool) {
	original, ok := node.ConflictOf(info.Path)
	return conflictFile{info, cmp.Or(info.ConflictOf, original)}, ok && info.Kind != node.KindFolder
}

func newFSConflicts(a *app) *cobra.Command {
	return a.define(command{
		use:   "conflicts [PATH]",
		short: "List conflict files",
		long: `List the conflict files of PATH and of everything below it (default: the whole tree).

When two nodes change a file without seeing each other's change, the later version keeps
the name and the other is kept next to it as NAME.conflict-TIME-WRITER.EXT. To resolve a
conflict, remove that file, or move it over the original with mv --force.`,
		example: "meshnode fs conflicts\nmeshnode fs conflicts /docs --json",
		args:    between(0, 1, "at most one path"),
		json:    true,
		onNode: onTree(func(x *invocation) error {
			found, err := findConflicts(x.ctx, x.tree, firstOr(x.args, "/"))
			if err != nil || x.json {
				return x.printJSON(found, err)
			}
			if len(found) == 0 {
				fmt.Fprintln(x.stderr, "no conflict files")
				return nil
			}
			names := x.names()
			rows := [][]string{{"CONFLICT FILE", "BYTES", "MODIFIED", "WRITER", "ORIGINAL"}}
			for _, f := range found {
				rows = append(rows, []string{
					f.Path, strconv.FormatInt(f.Size, 10), f.ModTime.Local().Format(time.DateTime), names.Of(f.By), cmp.Or(f.Original, "unknown"),
				})
			}
			return x.table(rows)
		}),
	})
}

// findConflicts returns the conflict files at or below name, followed by those of name itself, which
// are stored next to it.
func findConflicts(ctx context.Context, t *localapi.Tree, name string) ([]conflictFile, error) {
	top, err := t.Stat(ctx, name)
	if err != nil {
		return nil, err
	}
	found := []conflictFile{}
	err = node.WalkTree(ctx, t, name, func(info node.FileInfo) error {
		if f, ok := asConflict(info); ok {
			found = append(found, f)
		}
		return nil
	})
	if err != nil || top.Path == "/" {
		return found, err
	}
	siblings, err := t.List(ctx, path.Dir(top.Path))
	for _, info := range siblings {
		if f, ok := asConflict(info); ok && f.Original == top.Path {
			found = append(found, f)
		}
	}
	return found, err
}
