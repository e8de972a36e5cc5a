package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var writeCommands = flag.String("write-commands", "", "record the command line in this file instead of checking it")

// TestReleasedCommands checks that every command, alias and flag of the release still exists, and
// that each flag has the same shorthand, type and default, or those that accepted.txt gives it.
func TestReleasedCommands(t *testing.T) {
	current := describeCommand(newRoot(&app{}))
	if *writeCommands != "" {
		if err := os.WriteFile(*writeCommands, []byte(strings.Join(current, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	baseline, err := os.ReadFile("../../.ci/released/commands.txt")
	if err != nil || len(baseline) == 0 {
		t.Fatalf("the baseline is missing or empty: %v", err)
	}
	accepted := acceptedFlags(t)
	for line := range strings.Lines(string(baseline)) {
		line = strings.TrimSuffix(line, "\n")
		if successor, ok := accepted[line]; ok {
			delete(accepted, line)
			if successor == "" {
				if slices.Contains(current, line) {
					t.Errorf("accepted as removed, but still there: %s", line)
				}
				continue
			}
			line = successor
		}
		if !slices.Contains(current, line) {
			t.Errorf("removed or changed since the release: %s", line)
		}
	}
	for line := range accepted {
		t.Errorf("accepted, but not in the release: %s", line)
	}
}

// acceptedFlags maps lines of the baseline to those that replace them on purpose, or to "" if they are removed.
func acceptedFlags(t *testing.T) map[string]string {
	text, err := os.ReadFile("../../.ci/released/accepted.txt")
	if err != nil {
		t.Fatal(err)
	}
	accepted := map[string]string{}
	for line := range strings.SplitSeq(string(text), "\n") {
		if change, ok := strings.CutPrefix(line, "flag: "); ok {
			released, successor, _ := strings.Cut(change, " => ")
			accepted[released] = successor
		}
	}
	return accepted
}

// describeCommand returns one line for each name and flag of cmd and its subcommands. Inherited
// flags are listed with every command, so a flag may move to a parent.
func describeCommand(cmd *cobra.Command) []string {
	path := cmd.CommandPath()
	lines := []string{path}
	for _, alias := range cmd.Aliases {
		lines = append(lines, path+" alias "+alias)
	}
	describeFlag := func(f *pflag.Flag) {
		line := fmt.Sprintf("%s --%s %s default=%q", path, f.Name, f.Value.Type(), f.DefValue)
		if f.NoOptDefVal != "" {
			line += fmt.Sprintf(" bare=%q", f.NoOptDefVal)
		}
		lines = append(lines, line)
		if f.Shorthand != "" {
			lines = append(lines, fmt.Sprintf("%s --%s shorthand -%s", path, f.Name, f.Shorthand))
		}
	}
	cmd.LocalFlags().VisitAll(describeFlag)
	cmd.InheritedFlags().VisitAll(describeFlag)
	for _, child := range cmd.Commands() {
		lines = append(lines, describeCommand(child)...)
	}
	return lines
}
