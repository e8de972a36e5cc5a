package main

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/ui/explain"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// dryRunFlags holds the flags that preview a job.
type dryRunFlags struct {
	dryRun bool
	graph  graphFormat
}

// graphFormat is an output format of --graph.
type graphFormat string

const (
	dotGraph     graphFormat = "dot"     // https://graphviz.org/doc/info/lang.html
	mermaidGraph graphFormat = "mermaid" // https://mermaid.js.org/syntax/flowchart.html
)

func (p *dryRunFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&p.dryRun, "dry-run", false, "print the job's stages and where its inputs are, without submitting it")
	f.Var(flagvalue.Choice(&p.graph, dotGraph, mermaidGraph), "graph", "with --dry-run: print the stages as a graph, in dot or mermaid format")
	f.Lookup("graph").NoOptDefVal = string(dotGraph)
}

func (p *dryRunFlags) check(x *invocation) error {
	switch {
	case p.graph != "" && !p.dryRun:
		return errors.New("--graph requires --dry-run")
	case p.graph != "" && x.changed("json"):
		return errors.New("--graph and --json cannot be combined")
	}
	return nil
}

// showPlan prints the plan of the job.
func (o *runOptions) showPlan(ctx context.Context, c *localapi.Client, stdout io.Writer, stderr *os.File) error {
	show := progress.New(stderr, "adding")
	p, err := c.Plan(ctx, o.Spec, show.Bytes)
	show.Close()
	known := render.FetchNames(context.WithoutCancel(ctx), c)
	if err != nil {
		return known.ReplaceInError(err)
	}
	switch {
	case o.JSON:
		return render.JSON(stdout, p)
	case o.graph == mermaidGraph:
		return explain.Mermaid(stdout, p)
	case o.graph == dotGraph:
		return explain.Dot(stdout, p)
	}
	return explain.Plan(stdout, p, known)
}
