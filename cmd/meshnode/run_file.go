package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

// oneJobFile accepts at most one argument besides the inputs that follow --in.
func oneJobFile(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) < 2 || cmd.Flags().Changed("in"):
		return nil
	case slices.Contains(args, string(dotGraph)) || slices.Contains(args, string(mermaidGraph)):
		return errors.New("the graph format must follow =, as in --graph=mermaid")
	}
	return fmt.Errorf("%s takes one job file, not %s", cmd.CommandPath(), render.Count(len(args), "argument"))
}

// isJobFile reports whether name has the extension of a job file.
func isJobFile(name string) bool {
	ending := strings.ToLower(filepath.Ext(name))
	return ending == ".yaml" || ending == ".yml"
}

// fromFile builds the specification from a job file. Mistakes in the file are usage errors.
func (o *runOptions) fromFile(x *invocation, name string) error {
	for flag, text := range map[string]string{"--map": o.mapText, "--reduce": o.reduceText, "--combine": o.combine} {
		if text != "" {
			return x.usagef("a job file cannot be combined with %s", flag)
		}
	}
	if o.Spec.Whole || o.Spec.CSV {
		return x.usagef("--whole and --csv apply only to --map; in a job file, use format: whole or format: csv")
	}
	if o.Spec.AsTheyAre {
		return x.usagef("--no-unpack applies only to --map; in a job file, use format: whole")
	}
	if err := cmp.Or(o.checkPartitions(x, o.Spec.Partitions), o.fill(x)); err != nil {
		return x.usage(err)
	}
	if err := cmp.Or(location.Check(name), pathcheck.IsFile(name)); err != nil {
		return err
	}
	text, err := disk.ReadHead(name, jobfile.MaxFile+1) // enough for the parser to reject a file that is too large
	if err != nil {
		return err
	}
	var dialErr error
	files := input.Lister(x.ctx, func() (*localapi.Client, error) { // only for the columns of inputs in the mesh
		if dialErr == nil {
			dialErr = x.connect()
		}
		return x.node, dialErr
	})
	spec, err := jobfile.Parse(name, text, jobfile.Options{
		Inputs: o.Spec.Inputs, Partitions: o.Spec.Partitions, Files: o.listingURLs(x, files, &dialErr), SizeOfURL: x.sizeOfURL,
	})
	var wrong *jobfile.Mistakes
	switch {
	case dialErr != nil:
		return dialErr
	case errors.As(err, &wrong) && len(wrong.All) > 1:
		return clierr.WithHint(x.usage(fmt.Errorf("%s has %s\n%w", name, render.Count(len(wrong.All), "mistake"), err)), fileHint)
	case err != nil:
		return clierr.WithHint(x.usage(err), fileHint)
	}
	o.Spec = submit.Override(spec, o.Spec)
	return nil
}

const fileHint = "docs/reference/jobfile.md lists the fields and verbs of a job file; see also: meshnode run --help"
