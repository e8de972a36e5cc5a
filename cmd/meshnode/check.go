package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/server/local"
	"github.com/meshnode/meshnode/node"
)

func newCheck(a *app) *cobra.Command {
	var rate byteSize
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Look through all that this node holds, and mend it from the others",
		Long: `Read every block of this node and hold it against its name, then look through all that
the node keeps for blocks that are missing. What is damaged or missing is fetched from
other nodes. It says what was not whole, what is now, and what no live node has the rest of.

It works on a running node, and on the folder of one that does not run, as after a bad
disk or a loss of power: there it removes what is damaged, and the node fetches that when
it starts. A database that the node cannot start with is put aside, and made anew of all
that can be read of it.

The exit status is 1 if something is not whole at the end.`,
		Example: "meshnode check\nmeshnode --dir /mnt/old/.meshnode check --json",
		Args:    exactly(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			show := newDisplay(os.Stderr, "checking")
			done, err := a.checkStore(cmd.Context(), int64(rate), show.moved)
			show.close()
			if err != nil {
				return err
			}
			if asJSON {
				err = printJSON(cmd.OutOrStdout(), done)
			} else {
				err = printChecked(cmd.OutOrStdout(), done)
			}
			if err != nil {
				return err
			}
			return a.unmended(done)
		},
	}
	cmd.Flags().Var(&rate, "rate", "bytes a second to read at most (as fast as the disk is)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// checkStore has the node look through its store, or does so where none runs.
func (a *app) checkStore(ctx context.Context, rate int64, progress node.Progress) (node.Checked, error) {
	dir, err := a.home()
	if err != nil {
		return node.Checked{}, err
	}
	c, err := local.Dial(dir)
	if err == nil {
		defer c.Close()
		return c.Check(ctx, rate, progress)
	}
	if none := new(local.NotRunningError); !errors.As(err, &none) {
		return node.Checked{}, err
	}
	done, err := node.CheckDir(ctx, dir, rate, progress)
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, fs.ErrNotExist):
		err = hinted(err, "name the node's folder with --dir")
	}
	return done, err
}

// printChecked says what was found, and what became of it.
func printChecked(w io.Writer, done node.Checked) error {
	text := fmt.Sprintf("read %s, %s: ", count(int(done.Blocks), "block"), formatBytes(done.Bytes))
	switch damaged := len(done.Damaged); {
	case damaged == 0:
		text += "none is damaged\n"
	case done.Stopped:
		text += fmt.Sprintf("%d damaged, and removed\n", damaged)
	default:
		text += fmt.Sprintf("%d damaged, %d of them fetched again\n", damaged, len(done.Repaired))
	}
	if done.Rebuilt != "" {
		text += "the database could not be opened, and was made anew of all that can be read of it; the old one is in " + printable(done.Rebuilt) + "\n"
	}
	for _, l := range done.Mended {
		text += fmt.Sprintf("whole again: %s (%s)\n", l.CID, printable(l.For))
	}
	for _, l := range done.Lost {
		text += fmt.Sprintf("not whole: %s (%s), which lacks %s\n", l.CID, printable(l.For), count(l.Missing, "block"))
	}
	if len(done.Mended)+len(done.Lost)+len(done.Damaged) == 0 && done.Rebuilt == "" {
		text += "all that is kept here is whole\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// unmended says how to go on where something is not whole.
func (a *app) unmended(done node.Checked) error {
	lost := len(done.Damaged) - len(done.Repaired)
	switch {
	case len(done.Lost)+lost == 0:
		return nil
	case done.Stopped:
		return hinted(errors.New("something is damaged or missing here"), "start the node: it fetches what is missing from others that have it; then see what is left with: "+a.self()+" check")
	case len(done.Lost) == 0:
		return hinted(fmt.Errorf("%s could not be fetched from another node; nothing that is kept here needs them", count(lost, "damaged block")), "look at the disk of this machine")
	}
	return hinted(fmt.Errorf("of %s no live node has the rest", count(len(done.Lost), "file or result")),
		"start the nodes that are away ("+a.self()+" peer ls) and check again; or add the file again where you have it, which writes only what is missing; or let it go with: "+a.self()+" unpin CID, or fs rm PATH")
}
