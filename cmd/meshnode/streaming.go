package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/hadoop"
	"github.com/meshnode/meshnode/node"
)

func newStreaming(a *app) *cobra.Command {
	cmd := a.define(command{
		use:   "streaming -input PATH -output DIR -mapper COMMAND -reducer COMMAND",
		short: "Run a Hadoop Streaming job",
		long: `Run a Hadoop Streaming job with its scripts and options unchanged: replace
"hadoop jar hadoop-streaming.jar" with "meshnode streaming". The result goes to the new
directory -output. Both -input and -output accept mesh:/PATH. Ctrl-C leaves the job running,
except on a temporary node; collect its result with meshnode job result JOB --parts --out DIR.

Commands run only on nodes started with --sandbox, or --allow-exec (NOT a sandbox).
See docs/reference/programs.md for the differences from Hadoop.`,
		example: `# Count words.
meshnode streaming -files mapper.py,reducer.py -mapper mapper.py -reducer reducer.py -input books -output counts
# List each year's hottest days first, with a secondary sort. Keys are YEAR<TAB>DEGREES.
meshnode streaming -D stream.num.map.output.key.fields=2 \
  -D mapreduce.partition.keypartitioner.options=-k1,1 \
  -D mapreduce.job.output.key.comparator.class=org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator \
  -D mapreduce.partition.keycomparator.options='-k1,1 -k2,2nr' \
  -partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner -numReduceTasks 4 \
  -file map.awk -mapper 'awk -f map.awk' -reducer cat -input 'weather/19*.csv' -output hottest`,
		verbatim: true,
		run: func(x *invocation) error {
			r, err := hadoop.Parse(x.args)
			if err != nil {
				return x.usage(err)
			}
			if r.Help {
				return x.cmd.Help()
			}
			x.Dir = cmp.Or(r.Dir, x.Dir)
			return runStreaming(x, r)
		},
	})
	cmd.DisableFlagParsing = true // Hadoop's long options start with a single dash
	cmd.DisableFlagsInUseLine = true
	// Cobra does not know Hadoop's options, so the usage text lists them.
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		_, err := fmt.Fprintf(cmd.OutOrStderr(), "Usage:\n  %s\n\nExamples:\n%s\n\nOptions:\n%s\nProperties (-D):\n%s",
			cmd.UseLine(), cmd.Example, hadoop.Options(), hadoop.Properties())
		return err
	})
	// The help of the other commands would ignore the usage function.
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s", cmd.Long, cmd.UsageString())
	})
	return cmd
}

// runStreaming runs the job, writes its result in Hadoop's layout, and prints its counters.
func runStreaming(x *invocation, r *hadoop.Request) error {
	o := &submit.Request{Out: result.Output{Path: r.Output, Parts: true}, PythonEnv: r.PythonEnv, Safe: r.Safe}
	name, inTree := o.Out.InTree()
	if _, err := os.Lstat(r.Output); !inTree && errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(filepath.Dir(r.Output), 0o777); err != nil { // as Hadoop does
			return err
		}
	}
	if err := o.Out.Check(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "meshnode-streaming-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.Spec, err = r.Job(dir); err != nil {
		return err
	}
	for _, note := range r.Notes() {
		fmt.Fprintln(x.stderr, "meshnode: note: "+termtext.Printable(note))
	}
	if r.Verbose {
		if err := render.JSON(x.stderr, o.Spec); err != nil {
			return err
		}
	}
	if err := x.connectFor(o, o.Spec.AllInputs()); err != nil {
		return err
	}
	if err := r.CheckTree(x.ctx, x.tree); err != nil {
		return err
	}
	if inTree {
		if err := x.tree.Mkdir(x.ctx, path.Dir(name), 0o755, true); err != nil {
			return pathcheck.Simplify(err)
		}
	}
	if err := o.Run(x.ctx, x.Home, x.node, x.out, os.Stderr); err != nil {
		return err
	}
	if inTree {
		_, err = x.tree.Write(x.ctx, node.FileInfo{Path: path.Join(name, successFile), Mode: 0o644}, strings.NewReader(""))
	} else {
		err = os.WriteFile(filepath.Join(r.Output, successFile), nil, 0o644)
	}
	if err != nil {
		return err
	}
	counters, err := x.node.Counters(x.ctx, o.Job)
	if err == nil && len(counters) > 0 {
		err = printCounters(x.stderr, counters)
	}
	fmt.Fprintln(x.stderr, "output directory: "+termtext.Printable(r.Output))
	return err
}

// successFile marks a directory as a complete result.
const successFile = "_SUCCESS"
