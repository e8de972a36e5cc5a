package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/internal/frontend/schema"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/storage"
)

// oneJobFile accepts at most one argument besides the inputs that follow --in.
func oneJobFile(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) < 2 || cmd.Flags().Changed("in"):
		return nil
	case slices.Contains(args, string(dotGraph)) || slices.Contains(args, string(mermaidGraph)):
		return errors.New("the graph format must follow =, as in --graph=mermaid")
	}
	return orNotJobFile(cmd, args, fmt.Errorf("%s takes one job file, not %s", cmd.CommandPath(), quantity.Count(len(args), "argument")))
}

// orNotJobFile replaces an error of run if the user has taken it for the command that runs one of args.
func orNotJobFile(cmd *cobra.Command, args []string, err error) error {
	if cmd.Flags().Changed("map") || cmd.Flags().Changed("job") || slices.ContainsFunc(args, isJobFile) {
		return err
	}
	for _, arg := range args {
		if hint := advice.ForProgram(arg); hint != "" {
			return cause.WithHint(clierr.Usage(cmd, fmt.Errorf("%s runs job files, and %q is not one", cmd.CommandPath(), arg)), hint)
		}
	}
	return err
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
	if err := cmp.Or(o.checkPartitions(x), o.fill(x)); err != nil {
		return x.usage(err)
	}
	if err := cmp.Or(location.Check(name), pathcheck.IsFile(name)); err != nil {
		if info, statErr := os.Stat(name); statErr == nil && info.IsDir() {
			return cause.WithHint(err, "process the files of a folder with --map PROG --in FOLDER, or query its tables with: meshnode sql")
		}
		return orNotJobFile(x.cmd, []string{name}, err)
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
	var folders partitionFolders
	mesh := &lazyMesh{x: x, request: &o.Request}
	spec, err := jobfile.Parse(name, text, jobfile.Options{
		Inputs: o.Spec.Inputs, Partitions: o.partitions.forJobFile(), Split: o.Spec.Split, SizeOfURL: x.sizeOfURL,
		Mesh: mesh, Parts: o.Out.Parts, FixedTasks: o.Spec.Policy.Memo || o.Spec.Policy.KeepGoing,
		Files: folders.watch(o.listingURLs(x, files, &dialErr)),
	})
	if dialErr != nil {
		return dialErr
	}
	if err != nil {
		hint := cmp.Or(folders.hint(err), fileHint)
		if wrong, ok := errors.AsType[*jobfile.Mistakes](err); ok && len(wrong.All) > 1 {
			err = fmt.Errorf("%s has %s\n%w", name, quantity.Count(len(wrong.All), "mistake"), err)
		}
		return orNotJobFile(x.cmd, []string{name}, cause.WithHint(x.usage(err), hint))
	}
	o.Spec = submit.Override(spec, o.Spec)
	return mesh.err
}

// partitionFolders collects the keys of the KEY=VALUE folders above a job's inputs. A job file gets
// columns from them only for Parquet files, and meshnode sql for all tables.
type partitionFolders struct{ keys []string }

// watch returns a lister that collects the keys above the files that are not Parquet.
func (p *partitionFolders) watch(list schema.Lister) schema.Lister {
	return func(in string) ([]schema.File, error) {
		files, err := list(in)
		for _, f := range files {
			if !strings.HasSuffix(f.Name, ".parquet") && !storage.IsHidden(f.Below) {
				p.add(path.Dir(f.Name))
			}
		}
		return files, err
	}
}

func (p *partitionFolders) add(dir string) {
	for folder := range strings.SplitSeq(dir, "/") {
		if key, _, isPartition := strings.Cut(folder, "="); isPartition && !slices.Contains(p.keys, key) {
			p.keys = append(p.keys, key)
		}
	}
}

// hint returns advice if an error in a job file mentions one of the keys, or else "".
func (p *partitionFolders) hint(err error) string {
	for _, key := range p.keys {
		if advice.Mentions(err.Error(), key) {
			return fmt.Sprintf("in a job file, folders such as %s=VALUE add columns only to Parquet files; "+
				"they do so for these files too in: meshnode sql", termtext.Printable(key))
		}
	}
	return ""
}

const fileHint = "docs/reference/jobfile.md lists the fields and verbs of a job file; see also: meshnode run --help"
