package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
)

func newAdd(a *app) *cobra.Command {
	var keep period
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "add PATH",
		Short: "Put a file or folder into the mesh",
		Long: `Put a file or folder into the mesh and print its CID, the name by which every
member can read it. The command returns when three nodes hold every block, or all
of them that have room when fewer do, which it says. It is kept from then on until
meshnode rm CID, or for the time that --keep says. To give it a path that everybody sees
instead, use meshnode put.

Symbolic links are kept where they stay in the folder. Of a log that is written to
meanwhile, what it holds now is added; scripts are executable again after get.

The CID is the one that IPFS tools compute with CIDv1, chunks of 1 MiB and raw
leaves. A folder in which the home of a node is, also of one that is stopped, is refused:
whoever can read its keys can pass for that node.`,
		Example: `meshnode add docs
meshnode add docs --keep 2w
meshnode run --map 'exec:tr a-z A-Z' --in $(meshnode add docs)`,
		Args: exactly(1, "one file or folder to add"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := mustExist(args[0]); err != nil {
				return err
			}
			if err := checkKeep(cmd, keep); err != nil {
				return err
			}
			c, err := a.dial()
			if err != nil {
				return err
			}
			defer c.Close()
			remove, err := present(cmd.Context(), cmd.InOrStdin(), args)
			if err != nil {
				return err
			}
			defer remove()
			show := newDisplay(os.Stderr, "adding")
			added, err := c.AddFor(cmd.Context(), args[0], time.Duration(keep), show.moved)
			show.close()
			if err != nil {
				return err
			}
			if added.LinksLeft > 0 {
				fmt.Fprintf(os.Stderr, "meshnode: note: %s left out: what they lead to lies outside of the folder\n", count(added.LinksLeft, "symbolic link"))
			}
			noteLonger(keep, added.Until)
			warnOfCopies(added.Copies, added.CopiesWanted, os.Stderr)
			if asJSON {
				return printJSON(cmd.OutOrStdout(), added)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), added.CID)
			return err
		},
	}
	keepFlag(cmd, &keep)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// warnOfCopies says when something was stored with fewer copies than there are nodes for
// it: the disks of the others are full.
func warnOfCopies(made, wanted int, stderr io.Writer) {
	if made < wanted {
		fmt.Fprintf(stderr, "meshnode: warning: %s instead of %d: other nodes have no room; more are made when they have (meshnode peer ls --wide shows how much is free)\n",
			copies(made), wanted)
	}
}

// exactly requires n arguments and says what they are.
func exactly(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == n {
			return nil
		}
		err := fmt.Errorf("%s takes %s, not %s", cmd.CommandPath(), what, count(len(args), "argument"))
		if len(args) > n && (slices.Contains(args, "true") || slices.Contains(args, "false")) {
			return fmt.Errorf("%w: a switch stands alone, or has its value after =, like --json=false", err)
		}
		return err
	}
}

// mustExist fails with one clear line for a path that is not there: the node
// would find out only after a round trip.
func mustExist(path string) error {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return hinted(&plainError{path + ": no such file or folder", err}, "paths are taken from the folder you are in")
	}
	return err
}
