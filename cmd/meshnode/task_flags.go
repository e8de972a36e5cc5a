package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/protocol"
)

// Each, submit and shell spell a flag alike if it means the same. This file has what they share.

// The usages of flags that do not depend on the command.
const (
	fileUsage     = "send this `PATH`: a file, directory, pattern, URL or mesh:/PATH; may be repeated"
	projectUsage  = "send this directory and its environment, and bring back what changes; `all` adds ignored files, .git and variables"
	extraEnvUsage = "send the conda environment `ENV` too, for a script to activate; may be repeated"
	workdirUsage  = "run in `DIR`, an absolute directory on the nodes (default: a temporary one)"
	priorityUsage = "jobs with a higher priority start first; from -100 to 100"
)

// projectMode is the value of --project.
type projectMode struct{ on, all *bool }

func (projectMode) Type() string { return "bool|all" }

func (m projectMode) String() string {
	if *m.all {
		return "all"
	}
	return strconv.FormatBool(*m.on)
}

func (m projectMode) Set(text string) error {
	all := text == "all"
	on, err := strconv.ParseBool(text)
	if err != nil && !all {
		return errors.New("must be all, true or false")
	}
	*m.on = on || all
	*m.all = all
	return nil
}

func projectFlags(f *pflag.FlagSet, mode projectMode, allowLarge *bool) {
	f.VarPF(mode, "project", "", projectUsage).NoOptDefVal = "true"
	f.BoolVar(allowLarge, "allow-large", false, "let --project=all send more than 1 GiB without asking")
}

// requireNodes adds the values of --on, which may be lists, to a requirement.
func requireNodes(r *protocol.Require, on []string) error {
	for _, list := range on {
		for name := range strings.SplitSeq(list, ",") {
			if err := (*flagvalue.Requirement)(r).Set("node=" + name); err != nil {
				return fmt.Errorf("--on: %w", err)
			}
		}
	}
	return nil
}

// applyOpposite sets the boolean flag of a command to the contrary of another, if that was given.
// Each waits by default and submit does not, so each of them has one of --wait and --detach as the
// opposite of the other.
func applyOpposite(x *invocation, flag, opposite string) error {
	if !x.changed(opposite) {
		return nil
	}
	f := x.cmd.Flags()
	current, _ := f.GetBool(flag) // both flags exist
	contrary, _ := f.GetBool(opposite)
	isGiven := current || x.changed(flag) // another spelling may have set it
	switch {
	case isGiven && current == contrary:
		return errors.New("--wait and --detach cannot be combined")
	case contrary: // which is the default
		return nil
	}
	return f.Set(flag, "true")
}

// hintAtSibling adds a hint to the error for an unknown flag that each or submit has.
func hintAtSibling(cmd *cobra.Command, err error) error {
	name, isLong := strings.CutPrefix(flagvalue.Unknown(err), "--")
	siblings := map[string]string{"each": "submit", "submit": "each"}
	if !isLong || cmd.Parent() != cmd.Root() {
		return err
	}
	for _, other := range cmd.Root().Commands() {
		if other.Name() == siblings[cmd.Name()] && isVisible(other.Flags().Lookup(name)) {
			return cause.WithHint(err, fmt.Sprintf("--%s is a flag of %s; see: %s --help", name, other.CommandPath(), cmd.CommandPath()))
		}
	}
	return err
}

func isVisible(f *pflag.Flag) bool { return f != nil && !f.Hidden }
