package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/result"
	"github.com/meshnode/meshnode/internal/cli/submit"
	"github.com/meshnode/meshnode/internal/frontend/streaming"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

func newStreaming(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "streaming -input PATH -output DIR -mapper COMMAND -reducer COMMAND",
		Short: "Run a Hadoop Streaming job",
		Long: `Run a Hadoop Streaming job with its scripts and options unchanged: replace
"hadoop jar hadoop-streaming.jar" with "meshnode streaming". The result goes to the new
directory -output. Both -input and -output accept mesh:/PATH. Ctrl-C leaves the job running,
except on a temporary node; collect its result with meshnode job result JOB --parts --out DIR.

Commands run only on nodes started with --sandbox, or --allow-exec (NOT a sandbox).
See docs/reference/programs.md for the differences from Hadoop.`,
		Example: `# word count
meshnode streaming -files mapper.py,reducer.py -mapper mapper.py -reducer reducer.py -input books -output counts
# secondary sort: the hottest days of each year first; keys are YEAR<TAB>DEGREES
meshnode streaming -D stream.num.map.output.key.fields=2 \
  -D mapreduce.partition.keypartitioner.options=-k1,1 \
  -D mapreduce.job.output.key.comparator.class=org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator \
  -D mapreduce.partition.keycomparator.options='-k1,1 -k2,2nr' \
  -partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner -numReduceTasks 4 \
  -file map.awk -mapper 'awk -f map.awk' -reducer cat -input 'weather/19*.csv' -output hottest`,
		DisableFlagParsing:    true, // Hadoop's long options start with a single dash
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := streaming.Parse(args)
			if err != nil {
				return clierr.Usage(cmd, err)
			}
			if r.Help {
				return cmd.Help()
			}
			if r.Dir != "" {
				a.Dir = r.Dir
			}
			return runStreaming(cmd, a, r, cmd.OutOrStdout(), os.Stderr)
		},
	}
	// Cobra does not know Hadoop's options, so the usage text lists them.
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		_, err := fmt.Fprintf(cmd.OutOrStderr(), "Usage:\n  %s\n\nExamples:\n%s\n\nOptions:\n%s\nProperties (-D):\n%s",
			cmd.UseLine(), cmd.Example, streaming.Options(), streaming.Properties())
		return err
	})
	// The styled help for terminals would ignore the usage function.
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s", cmd.Long, cmd.UsageString())
	})
	return cmd
}

// runStreaming runs the job, writes its result in Hadoop's layout, and prints its counters.
func runStreaming(cmd *cobra.Command, a *app, r *streaming.Request, stdout io.Writer, stderr *os.File) error {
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
		fmt.Fprintln(stderr, "meshnode: note: "+render.Printable(note))
	}
	if r.Verbose {
		if err := render.JSON(stderr, o.Spec); err != nil {
			return err
		}
	}
	c, err := a.dialFor(cmd, o)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := cmd.Context()
	if err := r.CheckTree(ctx, c.Tree()); err != nil {
		return err
	}
	if inTree {
		if err := c.Tree().Mkdir(ctx, path.Dir(name), 0o755, true); err != nil {
			return pathcheck.Simplify(err)
		}
	}
	if err := o.Run(ctx, a.Home, c, stdout, stderr); err != nil {
		return err
	}
	if inTree {
		_, err = c.Tree().Write(ctx, node.FileInfo{Path: path.Join(name, successFile), Mode: 0o644}, strings.NewReader(""))
	} else {
		err = os.WriteFile(filepath.Join(r.Output, successFile), nil, 0o644)
	}
	if err != nil {
		return err
	}
	return errors.Join(countersOf(ctx, c, o, stderr), outputText(stderr, r.Output))
}

// successFile marks a directory as a complete result.
const successFile = "_SUCCESS"

// countersOf prints the job's counters, if there are any.
func countersOf(ctx context.Context, c *localapi.Client, o *submit.Request, stderr io.Writer) error {
	all, err := c.Counters(ctx, o.Job)
	if err != nil || len(all) == 0 {
		return err
	}
	return printCounters(stderr, all)
}

func outputText(stderr io.Writer, path string) error {
	_, err := fmt.Fprintln(stderr, "output directory: "+render.Printable(path))
	return err
}
