package main

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/protocol"
)

// jsonFlag adds --json to cmd.
func jsonFlag(cmd *cobra.Command, v *bool) {
	cmd.Flags().BoolVar(v, "json", false, "print JSON")
}

// copiesFlag adds --copies to cmd.
func copiesFlag(cmd *cobra.Command, copies *int, usage string) {
	*copies = protocol.DefaultCopies
	cmd.Flags().Var(flagvalue.Copies(copies), "copies", usage+", at most "+strconv.Itoa(protocol.MaxCopies))
}

// keepFlag adds --keep to cmd.
func keepFlag(cmd *cobra.Command, keep *time.Duration) {
	cmd.Flags().Var(flagvalue.Duration(keep), "keep", "how long to keep it, such as 12h or 2w (default: until unpinned)")
}

func checkKeep(x *invocation, keep time.Duration) error {
	if x.changed("keep") && keep <= 0 {
		return x.usagef("--keep must be positive, such as 48h")
	}
	return nil
}
