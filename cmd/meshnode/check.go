package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/node/diagnose"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/node"
)

func newCheck(a *app) *cobra.Command {
	var rate int64
	cmd := a.define(command{
		use:   "check",
		short: "Verify and repair this node's data and the shared tree",
		details: `Every block on this node is verified, and damaged or missing ones are fetched from other
nodes. A running node also repairs the shared tree. On a stopped node, check removes
damaged blocks and rebuilds a database that does not open.

The exit status is 1 if something is still damaged or missing, or could not be checked.`,
		example: "meshnode check\nmeshnode --dir /mnt/old/.meshnode check --json",
		json:    true,
		run: func(x *invocation) error {
			if diagnose.IsBackup(x.Home) {
				fmt.Fprintln(x.stderr, "meshnode: this directory is a backup")
			}
			show := progress.New(os.Stderr, "checking")
			done, err := diagnose.CheckStore(x.ctx, x.Home, rate, show.Bytes)
			show.Close()
			if err == nil && !x.json {
				err = printChecked(x.out, done)
			}
			return cmp.Or(x.printJSON(done, err), diagnose.RemainingDamage(x.Home, done))
		},
	})
	cmd.Flags().Var(flagvalue.Size(&rate), "rate", "maximum bytes to read per second (default: no limit)")
	return cmd
}

// printChecked prints the problems that a check found and repaired.
func printChecked(w io.Writer, done node.Checked) error {
	text := fmt.Sprintf("read %s, %s: ", quantity.Count(int(done.Blocks), "block"), quantity.FormatBytes(done.Bytes))
	switch damaged := len(done.Damaged); {
	case damaged == 0:
		text += "none damaged\n"
	case done.Stopped:
		text += fmt.Sprintf("%d damaged and removed\n", damaged)
	default:
		text += fmt.Sprintf("%d damaged, %d repaired\n", damaged, len(done.Repaired))
	}
	if done.Rebuilt != "" {
		text += "the database did not open and was rebuilt from its readable records; the old one is in " + termtext.Printable(done.Rebuilt) + "\n"
	}
	for _, l := range done.Mended {
		text += fmt.Sprintf("fetched missing blocks from other nodes: %s (%s)\n", l.CID, termtext.Printable(l.For))
	}
	for _, l := range done.Lost {
		text += fmt.Sprintf("incomplete: %s (%s), missing %s\n", l.CID, termtext.Printable(l.For), quantity.Count(l.Missing, "block"))
	}
	if len(done.Mended)+len(done.Lost)+len(done.Damaged) == 0 && done.Rebuilt == "" {
		text += "all content on this node is complete\n"
	}
	if done.Tree != nil {
		text += describeTreeCheck(*done.Tree)
	}
	_, err := io.WriteString(w, text)
	return err
}

func describeTreeCheck(tree node.TreeCheck) string {
	var b strings.Builder
	list := func(label string, paths []string) {
		for _, path := range paths {
			fmt.Fprintf(&b, "%s: %s\n", label, termtext.Printable(path))
		}
	}
	list("restored a folder that still has files", tree.Folders)
	list("recovered a lost edit", tree.Recovered)
	list("protected from garbage collection again", tree.Repinned)
	for _, info := range tree.Missing {
		fmt.Fprintf(&b, "no live node has the content: %s (%s)\n", termtext.Printable(info.Path), info.CID)
	}
	if b.Len() == 0 && tree.Error == "" {
		fmt.Fprintf(&b, "checked %s in the shared tree: no problems\n", quantity.Count(tree.Names, "name"))
	}
	return b.String()
}
