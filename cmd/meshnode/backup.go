package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newBackup(a *app) *cobra.Command {
	return a.define(command{
		use:   "backup DIR",
		short: "Copy this node to a directory while it runs",
		details: `The copy has everything that this node had stored when the backup began, including its
private keys, and your own files in its directory. DIR must be new, empty or an earlier
backup of this node, on any file system. A later backup copies only what is new, and drops
what the node no longer has.

To restore, copy DIR to the place of the node's directory, and start the node. It stays
paused until meshnode resume. While it is alone, its open jobs and schedules thus wait.`,
		example: "meshnode backup /mnt/usb/server",
		args:    exactly(1, "a directory"),
		json:    true,
		onNode: func(x *invocation) error {
			show := progress.New(os.Stderr, "backing up")
			report := func(done, total int64) { show.Steps(fmt.Sprintf("%d/%d blocks", done, total), int(done), int(total)) }
			done, err := route.Backup.Call(x.ctx, x.node, route.BackupDir{Path: x.args[0]}, report)
			show.Close()
			if err != nil || x.json {
				return x.printJSON(done, err)
			}
			return x.printf("backed up %s to %s, of which %s was new\n",
				quantity.FormatBytes(done.Bytes), termtext.Printable(done.Dir), quantity.FormatBytes(done.CopiedBytes))
		},
	})
}
