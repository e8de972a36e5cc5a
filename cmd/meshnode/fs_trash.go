package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newFSTrash(a *app) *cobra.Command {
	var empty bool
	cmd := a.define(command{
		use:   "trash [PATH]",
		short: "List or empty the removed and overwritten files",
		details: `The trash keeps what was removed or overwritten for seven days. A node that is short of
space drops its copies earlier, the oldest first. PATH selects what was at or below that
path, and may be a pattern.`,
		example: "meshnode fs trash\nmeshnode fs trash /data --json\nmeshnode fs trash --empty",
		args:    between(0, 1, "at most one path"),
		json:    true,
		onNode: onTree(func(x *invocation) error {
			entries, err := route.Trash.Call(x.ctx, x.node, route.Name{Path: firstOr(x.args, "/"), Permanent: empty})
			switch {
			case err != nil || x.json:
				return x.printJSON(entries, err)
			case len(entries) == 0:
				fmt.Fprintln(x.stderr, "nothing in the trash")
				return nil
			case empty:
				return x.println(emptiedText(entries))
			}
			return x.table(trashRows(entries, x.names()))
		}),
	})
	cmd.Flags().BoolVar(&empty, "empty", false, "delete those entries permanently, including those of other members")
	return cmd
}

func emptiedText(entries []api.TrashEntry) string {
	files, size := 0, int64(0)
	for _, e := range entries {
		files += e.Files
		size += e.Bytes
	}
	return fmt.Sprintf("deleted %s, %s", quantity.Count(files, "file"), quantity.FormatBytes(size))
}

func trashRows(entries []api.TrashEntry, names render.Names) [][]string {
	rows := [][]string{{"PATH", "FILES", "SIZE", "WHEN", "BY", "ID", "HOW"}}
	for _, e := range entries {
		name, how := e.Path, "removed"
		if e.Kind == api.KindFolder {
			name += "/"
		}
		if e.Overwritten {
			how = "overwritten"
		}
		if e.Missing > 0 {
			how += "; no live node has " + quantity.Count(e.Missing, "file")
		}
		when := e.Removed.Local().Format(time.DateTime)
		rows = append(rows, []string{name, strconv.Itoa(e.Files), quantity.FormatBytes(e.Bytes), when, names.Of(e.By), e.ID, how})
	}
	return rows
}

func newFSRestore(a *app) *cobra.Command {
	var o api.RestoreOptions
	cmd := a.define(command{
		use:   "restore PATH",
		short: "Bring back a removed file or folder, or an overwritten version",
		details: `It brings back the latest entry that meshnode fs trash lists for PATH, to its old place.
PATH may be inside a removed folder. For a folder that has stayed, it brings back all that
was removed from it. A pattern restores each path that it matches.

If a path has another file now, or some content is gone, the command restores the rest,
names those paths and fails. It can then be repeated.`,
		example: "meshnode fs restore /data/old\nmeshnode fs restore '/data/logs/*.log'\n" +
			"# Go back to the version before the last save.\nmeshnode fs restore --force /docs/plan.md",
		args: exactly(1, "a path"),
		json: true,
		onNode: onTree(func(x *invocation) error {
			show := progress.New(os.Stderr, "restoring")
			report := func(done, total int64) { show.Steps(fmt.Sprintf("%d/%d paths", done, total), int(done), int(total)) }
			done, err := route.Restore.Call(x.ctx, x.node, route.Name{Path: x.args[0], Restore: o}, report)
			show.Close()
			if err != nil || x.json {
				return x.printJSON(done, restoreHint(x, o, err))
			}
			return x.printf("restored %s, %s and %s, %s\n", quantity.Count(done.Files, "file"), quantity.Count(done.Folders, "folder"),
				quantity.Count(done.Links, "link"), quantity.FormatBytes(done.Bytes))
		}),
	})
	cmd.Flags().BoolVarP(&o.Force, "force", "f", false, "replace existing files, which then go to the trash")
	cmd.Flags().StringVar(&o.ID, "id", "", "restore the entry with this `ID` in meshnode fs trash (default: the latest)")
	return cmd
}

func restoreHint(x *invocation, o api.RestoreOptions, err error) error {
	switch {
	case errors.Is(err, api.ErrNotFound):
		return cause.WithHint(err, "any other files are restored; if nodes are offline, repeat this when they are back")
	case errors.Is(err, fs.ErrNotExist):
		return cause.WithHint(err, "what was restored has left the trash; list the rest with: "+x.Command()+" fs trash")
	case (errors.Is(err, fs.ErrExist) || errors.Is(err, api.ErrNotFolder)) && !o.Force:
		return cause.WithHint(err, "add --force to replace those files, which then go to the trash")
	}
	return err
}
