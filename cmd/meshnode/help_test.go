package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/ui/help"
)

// outputOf returns what a command line prints.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := newRoot(&app{})
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&strings.Builder{})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return out.String()
}

// completeRoot returns the commands, including those that cobra adds when it runs one.
func completeRoot() *cobra.Command {
	root := newRoot(&app{})
	root.InitDefaultCompletionCmd()
	return root
}

// listedCommand matches a command and its summary in a help text.
var listedCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*)(?:  +[A-Z].*| *)$`)

func listedCommands(page string) (names []string) {
	for _, m := range listedCommand.FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestFirstScreen(t *testing.T) {
	const maxCommands, maxColumns = 25, 80
	page, root := outputOf(t, "--help"), completeRoot()
	names := listedCommands(page)
	if len(names) == 0 || len(names) > maxCommands {
		t.Errorf("the first screen lists %d commands, want 1 to %d: %v", len(names), maxCommands, names)
	}
	for _, name := range names {
		if cmd, _, _ := root.Find([]string{name}); cmd == root {
			t.Errorf("the first screen lists the unknown command %s", name)
		}
	}
	waysIn := regexp.MustCompile(`^(.*\n){1,4}  meshnode submit .*\n  meshnode each .*\n  meshnode\.Pool`)
	if !waysIn.MatchString(page) {
		t.Errorf("the first screen must lead with submit, each and Pool:\n%s", page)
	}
	for line := range strings.SplitSeq(help.Page(root, help.Style{Width: maxColumns}), "\n") {
		if len(line) > maxColumns {
			t.Errorf("this line does not fit into %d columns: %s", maxColumns, line)
		}
	}
}

// TestEveryCommandIsFound checks the ways to a command that the first screen omits.
func TestEveryCommandIsFound(t *testing.T) {
	root := completeRoot()
	index, completions := listedCommands(outputOf(t, "help", "--all")), outputOf(t, cobra.ShellCompRequestCmd, "")
	for _, cmd := range root.Commands() {
		name := cmd.Name()
		if !slices.Contains(index, name) {
			t.Errorf("help --all omits %s", name)
		}
		if !strings.Contains("\n"+completions, "\n"+name+"\t") {
			t.Errorf("a shell does not complete %s", name)
		}
	}
	for _, cmd := range allCommands(root)[1:] {
		typo := cmd.Name()[:1] + cmd.Name()
		if paths, _ := suggest(cmd.Parent(), typo); !slices.Contains(paths, cmd.CommandPath()) {
			t.Errorf("%s suggests %q, and not %s", typo, paths, cmd.CommandPath())
		}
	}
}

func TestLongListsOfFlagsAreGrouped(t *testing.T) {
	const maxFlags = 15 // under one heading
	for _, cmd := range allCommands(newRoot(&app{})) {
		groups, path := help.FlagGroups(cmd), cmd.CommandPath()
		for _, section := range help.Flags(cmd) {
			if len(section.Flags) > maxFlags {
				t.Errorf("%s has %d flags under %q; divide them in flag_groups.go", path, len(section.Flags), section.Title)
			}
			if len(groups) > 0 && section.Title == help.Ungrouped {
				t.Errorf("%s --%s has no group; add it in flag_groups.go", path, section.Flags[0].Name)
			}
		}
		if len(groups) > 0 && groups[0].Title != "Common flags" {
			t.Errorf("%s must list its common flags first", path)
		}
		seen := map[string]bool{}
		for _, group := range groups {
			for name := range strings.FieldsSeq(group.Names) {
				if cmd.Flags().Lookup(name) == nil || seen[name] {
					t.Errorf("%s: --%s in %q is unknown, or is listed twice", path, name, group.Title)
				}
				seen[name] = true
			}
		}
	}
}

// onlyIn lists the flags of each and submit that the other lacks, by the reason.
var onlyIn = map[string]map[string]string{
	"each": {
		"a script has no list of arguments": "arg-file null delimiter colsep header trim no-run-if-empty link replace quote " +
			"max-args max-replace-args max-lines multiple context-replace xargs pipe pipepart block recstart recend transfer transferfile trc",
		"the output of a script is a live log":           "keep-order tag tagstring show-command verbose results progress",
		"job retry continues the tasks of an array":      "joblog resume resume-failed halt delay",
		"a script runs again only from its checkpoint":   "once speculate verify spot-check",
		"a script waits for room":                        "onall nonall",
		"a script names its interpreter":                 "shell",
		"they only keep scripts of GNU parallel working": "basefile max-procs wd eta bar line-buffer ungroup group cleanup will-cite",
	},
	"submit": {
		"each has arguments instead":          "array",
		"the commands of each start at once":  "after after-any after-failure begin cron timezone keep-runs",
		"a command of each runs on one node":  "nodes first-only host-network",
		"only a script can resume":            "checkpoint preemptible",
		"only a script can be entered":        "port share share-shell",
		"only a script can be a service":      "replicas ready sticky update startup per-replica idle",
		"each reads its arguments from stdin": "stdin",
		"each does not analyze its commands":  "strict",
	},
}

// TestEachAndSubmitShareFlags fails if one of the commands gets a flag that the other lacks without a reason.
func TestEachAndSubmitShareFlags(t *testing.T) {
	flags := map[string]*pflag.FlagSet{}
	for _, cmd := range newRoot(&app{}).Commands() {
		flags[cmd.Name()] = cmd.Flags()
	}
	for name, sibling := range map[string]string{"each": "submit", "submit": "each", "shell": "submit"} {
		var own []string
		for _, names := range onlyIn[name] {
			own = append(own, strings.Fields(names)...)
		}
		for _, flag := range own {
			if !isVisible(flags[name].Lookup(flag)) || isVisible(flags[sibling].Lookup(flag)) {
				t.Errorf("--%s is not a flag of %s alone; remove it from onlyIn", flag, name)
			}
		}
		flags[name].VisitAll(func(f *pflag.Flag) {
			other := flags[sibling].Lookup(f.Name)
			switch {
			case f.Hidden || slices.Contains(own, f.Name):
			case !isVisible(other):
				t.Errorf("%s has --%s, and %s does not; add it there, or give the reason in onlyIn", name, f.Name, sibling)
			case help.Syntax(f) != help.Syntax(other) || f.Value.Type() != other.Value.Type():
				t.Errorf("%s has %s, but %s has %s", name, help.Syntax(f), sibling, help.Syntax(other))
			}
		})
	}
}

func TestSuggestions(t *testing.T) {
	root := completeRoot()
	for line, want := range map[string]string{
		"ps": "job ls", "jobs": "job ls", "squeue": "job ls", "PS": "job ls", "nodes": "peer ls",
		"logs": "job logs", "kill": "job cancel", "cancel": "job cancel", "wait": "job wait", "install": "service install",
		"sbatch": "submit", "python": "submit", "exec": "ssh,submit --wait",
		"sub": "submit", "sumbit": "submit", "stauts": "status", "eahc": "each",
		"job submit": "submit", "job stop": "job cancel", "job log": "job logs", "peer invite": "invite",
		"frob": "", "x": "", "job frob": "", "train.py": "",
	} {
		parent, rest, _ := root.Find(strings.Fields(line))
		paths, _ := suggest(parent, rest[0])
		if got := strings.ReplaceAll(strings.Join(paths, ","), "meshnode ", ""); got != want {
			t.Errorf("meshnode %s suggests %q, want %q", line, got, want)
		}
	}
}

// TestSynonymsAreCurrent checks that each synonym is no command, and that it suggests some.
func TestSynonymsAreCurrent(t *testing.T) {
	root := completeRoot()
	for _, s := range synonyms {
		for word := range strings.FieldsSeq(s.words) {
			if _, rest, _ := root.Find(append(strings.Fields(s.below), word)); len(rest) != 1 {
				t.Errorf("%s %s is a command, or its parent is not", s.below, word)
			}
		}
		for line := range strings.SplitSeq(s.commands, ",") {
			path, flag, hasFlag := strings.Cut(line, " --")
			cmd, rest, _ := root.Find(strings.Fields(path))
			if len(rest) > 0 || hasFlag && cmd.Flags().Lookup(flag) == nil {
				t.Errorf("the suggestion %q does not exist", line)
			}
		}
	}
}
