package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/node/diagnose"
	"github.com/meshnode/meshnode/internal/cli/node/hostfix"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

func newDoctor(a *app) *cobra.Command {
	var fix, yes bool
	cmd := a.define(command{
		use:   "doctor",
		short: "Diagnose this node and suggest fixes",
		details: `Doctor checks peers, ports, the clock, the certificate, versions, disk, limits and waiting
jobs. If the node is stopped, it reports the last error and tries to connect to the
members that the node knew; it contacts no other host.

Each finding is ok, warn or bad. The exit status is 1 if any finding is bad.`,
		example: "meshnode doctor\nmeshnode doctor --fix\nmeshnode doctor --json | jq -r '.[] | select(.level != \"ok\") | .text'",
		json:    true,
		check: func(x *invocation) error {
			switch {
			case yes && !fix:
				return errors.New("--yes needs --fix")
			case fix && x.json:
				return errors.New("--fix cannot be combined with --json")
			}
			return nil
		},
		run: func(x *invocation) error {
			if fix {
				return fixMachine(x, yes)
			}
			found, err := diagnose.Findings(x.ctx, x.Home)
			if err != nil {
				return err
			}
			for i := range found {
				found[i].Hint = x.Localize(found[i].Hint)
			}
			if x.json {
				err = render.JSON(x.out, found)
			} else {
				err = printFindings(x.out, found)
			}
			if err == nil && slices.ContainsFunc(found, func(f node.Finding) bool { return f.Level == node.LevelBad }) {
				return clierr.Printed(errors.New("doctor found problems"))
			}
			return err
		},
	})
	cmd.Flags().BoolVar(&fix, "fix", false, "show the changes that this machine needs for all features, and offer to apply them")
	cmd.Flags().BoolVar(&yes, "yes", false, "with --fix, apply them without asking")
	return cmd
}

// fixMachine runs doctor --fix.
func fixMachine(x *invocation, yes bool) error {
	host, dir, err := serviceHost(x.app)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	consent := func() bool { return yes || render.Confirm(x.ctx, x.in, x.stderr, "apply these changes?") }
	return hostfix.Machine{Host: host, Dir: dir, Program: program}.Offer(x.ctx, x.out, consent)
}

// printFindings prints each finding with its hint, followed by a summary.
func printFindings(w io.Writer, found []node.Finding) error {
	wide, counts := 0, map[node.Level]int{}
	for _, f := range found {
		wide = max(wide, len(f.Check))
		counts[f.Level]++
	}
	var b strings.Builder
	for _, f := range found {
		fmt.Fprintf(&b, "%-4s  %-*s  %s\n", f.Level, wide, f.Check, termtext.Printable(f.Text))
		if f.Hint != "" {
			fmt.Fprintf(&b, "%*s-> %s\n", 4+2+wide+2, "", termtext.Printable(f.Hint))
		}
	}
	bad, warn := counts[node.LevelBad], counts[node.LevelWarn]
	if bad+warn == 0 {
		b.WriteString("\nno problems found\n")
	} else {
		fmt.Fprintf(&b, "\n%d bad, %s\n", bad, quantity.Count(warn, "warning"))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
