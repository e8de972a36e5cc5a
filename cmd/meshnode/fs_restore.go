package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newFSRestore(a *app) *cobra.Command {
	var o api.RestoreOptions
	var dryRun bool
	cmd := a.define(command{
		use:   "restore PATH",
		short: "Bring back a removed file or folder, or an overwritten version",
		details: `It undoes the latest loss at PATH, which may be inside a removed folder. For a folder that
exists, it brings back what is missing from that folder. A pattern restores each path that
it matches.

If a path has another file now, or some content is gone, the command restores the rest,
names those paths and fails. It can then be repeated. --force replaces those files only.`,
		example: "meshnode fs restore /data/old\nmeshnode fs restore --dry-run '/data/logs/*.log'\n" +
			"# Go back to the version before the last save.\nmeshnode fs restore --force /docs/plan.md",
		args: exactly(1, "a path"),
		json: true,
		onNode: onTree(func(x *invocation) error {
			q := route.Name{Path: x.args[0], Restore: o}
			if dryRun {
				return showRestorePlan(x, q)
			}

			show := progress.New(os.Stderr, "restoring")
			report := func(done, total int64) { show.Steps(fmt.Sprintf("%d/%d paths", done, total), int(done), int(total)) }
			done, err := route.Restore.Call(x.ctx, x.node, q, report)
			show.Close()
			if err != nil || x.json {
				return x.printJSON(done, restoreHint(x, q, err))
			}
			return x.printf("restored %s, %s and %s, %s\n", quantity.Count(done.Files, "file"), quantity.Count(done.Folders, "folder"),
				quantity.Count(done.Links, "link"), quantity.FormatBytes(done.Bytes))
		}),
	})
	cmd.Flags().BoolVarP(&o.Force, "force", "f", false, "replace the files that are in the way, which then go to the trash")
	cmd.Flags().StringVar(&o.ID, "id", "", "restore the entry with this `ID` in meshnode fs trash (default: the latest)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list what would happen at each path, and change nothing")
	return cmd
}

// restoreActions describes the actions of a restore.
var restoreActions = map[api.RestoreAction]string{
	api.RestoreCreate:      "create",
	api.RestoreReplace:     "replace",
	api.RestoreTaken:       "has another file; --force would replace it",
	api.RestoreBlocked:     "blocked by a folder",
	api.RestoreUnavailable: "no live node has the content",
}

func showRestorePlan(x *invocation, q route.Name) error {
	steps, err := route.PlanRestore.Call(x.ctx, x.node, q)
	if err != nil {
		return restoreHint(x, q, err)
	}
	if err := printRestoreSteps(x, steps); err != nil {
		return err
	}

	wouldFail := func(s api.RestoreStep) bool { return s.Action != api.RestoreCreate && s.Action != api.RestoreReplace }
	if slices.ContainsFunc(steps, wouldFail) {
		return errors.New("the restore would leave out some of these paths, and fail")
	}
	return nil
}

func printRestoreSteps(x *invocation, steps []api.RestoreStep) error {
	if x.json {
		return x.printJSON(steps, nil)
	}
	if len(steps) == 0 {
		fmt.Fprintln(x.stderr, "nothing would change")
		return nil
	}

	rows := [][]string{{"PATH", "SIZE", "ACTION"}}
	for _, s := range steps {
		name, size := s.Path, quantity.FormatBytes(s.Bytes)
		if s.Kind == api.KindFolder {
			name, size = name+"/", "-"
		}
		rows = append(rows, []string{name, size, restoreActions[s.Action]})
	}
	return x.table(rows)
}

func restoreHint(x *invocation, q route.Name, err error) error {
	switch {
	case errors.Is(err, api.ErrNotFound):
		return cause.WithHint(err, "any other files are restored; if nodes are offline, repeat this when they are back")
	case errors.Is(err, fs.ErrNotExist):
		return cause.WithHint(err, "--id chooses an older entry, and what was restored has left the trash; list it with: "+x.Command()+" fs trash")
	case (errors.Is(err, fs.ErrExist) || errors.Is(err, api.ErrNotFolder)) && !q.Restore.Force:
		return cause.WithHint(err, "add --force to replace those files, which then go to the trash; --dry-run lists them all")
	}
	return err
}
