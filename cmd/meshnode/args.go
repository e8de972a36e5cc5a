package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/protocol"
)

// exactly requires n arguments. The argument what describes them in the error.
func exactly(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := between(n, n, what)(cmd, args)
		if len(args) > n && (slices.Contains(args, "true") || slices.Contains(args, "false")) {
			return fmt.Errorf("%w: a boolean flag takes its value after =, as in --json=false", err)
		}
		return err
	}
}

// between requires least to most arguments. The argument what describes them in the error.
func between(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return fmt.Errorf("%s takes %s, not %s", cmd.CommandPath(), what, quantity.Count(len(args), "argument"))
		}
		return nil
	}
}

// atLeast requires at least n arguments. The argument what describes them in the error.
func atLeast(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < n {
			return fmt.Errorf("%s takes %s, but got %s", cmd.CommandPath(), what, quantity.Count(len(args), "argument"))
		}
		return nil
	}
}

func firstOr(args []string, otherwise string) string {
	if len(args) > 0 {
		return args[0]
	}
	return otherwise
}

// checkEach returns the first error of check for any of the values.
func checkEach(values []string, check func(string) error) error {
	for _, v := range values {
		if err := check(v); err != nil {
			return err
		}
	}
	return nil
}

// eachArg calls do for each argument, prints each failure and continues. With a single argument, it
// returns that call's error.
func eachArg(x *invocation, args []string, do func(string) error) error {
	failed, hint := 0, ""
	for _, arg := range args {
		err := do(arg)
		if err == nil {
			continue
		}
		if len(args) == 1 || x.ctx.Err() != nil {
			return err
		}
		failed++
		fmt.Fprintf(x.stderr, "%s: %s\n", x.cmd.CommandPath(), termtext.Printable(err.Error()))
		next := advice.MissingRole(err)
		if given := (*cause.HintError)(nil); errors.As(err, &given) {
			next = given.Hint
		}
		if next != "" && next != hint { // print a repeated hint only once
			hint = next
			fmt.Fprintln(x.stderr, "hint: "+hint)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d failed", failed, len(args))
	}
	return nil
}

// eachPath calls do for each path and continues after failures.
func eachPath(x *invocation, args []string, do func(string) error) error {
	return eachArg(x, args, func(name string) error { return pathcheck.Simplify(do(name)) })
}

// eachCID is like eachArg for arguments that are CIDs.
func eachCID(x *invocation, args []string, do func(protocol.CID) error) error {
	return eachArg(x, args, func(arg string) error {
		id, err := resolve.CID(arg)
		if err != nil {
			return err
		}
		return do(id)
	})
}
