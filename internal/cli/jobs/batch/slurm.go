package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// SlurmOptions holds the options of sbatch on the command line of meshnode submit.
type SlurmOptions struct {
	Sbatch   []sbatch.Option // those that could be directives, in order
	Wrap     string          // shell code that replaces the script
	Parsable bool            // standard output has only the job's ID, even with Wait
}

// wrap turns the code of --wrap into a temporary script, which the returned function removes.
func wrap(s *Submission) (remove func(), err error) {
	if s.Wrap == "" {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp("", "meshnode-wrap-")
	if err != nil {
		return nil, err
	}
	remove = func() { os.RemoveAll(dir) }
	s.Words = []string{dir + "/./.meshnode-wrap"}
	s.IsCommand = false
	s.Sbatch = slices.Insert(s.Sbatch, 0, sbatch.Option{Name: "job-name", Value: "wrap"})
	if err := os.WriteFile(s.Words[0], []byte("#!/bin/sh\n"+s.Wrap+"\n"), 0o700); err != nil {
		remove()
		return nil, err
	}
	return remove, nil
}

// translate applies the options of sbatch that a submission and its script have, and reports what differs
// from Slurm. The caller must close the result.
func translate(ctx context.Context, c *localapi.Client, s *Submission, stderr io.Writer) (*sbatch.Translation, error) {
	var peers []api.Peer
	listNodes := sync.OnceValues(func() (nodes []sbatch.Node, err error) {
		peers, _, err = c.AllPeers(ctx)
		for _, p := range peers {
			nodes = append(nodes, sbatch.NodeOf(p))
		}
		return nodes, err
	})
	t, err := sbatch.Translate(&s.Options, s.Sbatch, listNodes)
	if err != nil {
		return nil, err
	}
	if t.IsSlurm || s.Project {
		if _, err := listNodes(); err != nil {
			t.Close()
			return nil, err
		}
		passVariables(s, t, peers)
	}
	startsOnce := s.Begin != "" && s.Cron == ""
	if t.IsSlurm && startsOnce && !t.AllowsBegin(s.Begin) {
		s.Begin = ""
	}
	for _, text := range t.Notes {
		fmt.Fprintln(stderr, "meshnode: "+render.Printable(text))
	}
	for _, text := range t.Problems {
		fmt.Fprintln(stderr, "meshnode: WARNING: "+render.Printable(text))
	}
	if len(t.Problems) > 0 && s.Strict {
		t.Close()
		return nil, clierr.WithHint(errors.New("the script would not run as it does under Slurm"), "change it, or submit it without --strict")
	}
	isDependency := func(o sbatch.Option) bool { return o.Name == "dependency" }
	if len(s.After)+len(s.AfterAny)+len(s.AfterFailure) == 0 || slices.ContainsFunc(s.Sbatch, isDependency) { // they override only a directive
		s.directed = t.After
	}
	if s.Begin == "" {
		s.Begin = t.Begin
	}
	return t, nil
}

// describeTest prints what a job with --dry-run or --test-only would have reserved.
func describeTest(s *Submission, stderr io.Writer) error {
	if !s.IsCommand {
		if err := pathcheck.IsFile(s.Words[0]); err != nil {
			return err
		}
	}
	fmt.Fprintln(stderr, "meshnode: nothing was submitted in this dry run; the job would have "+s.reservation())
	fmt.Fprintln(stderr, "meshnode: a dry run does not check the job's other files, its environment or its image")
	return nil
}

// reservation describes the job's tasks, and what each of them reserves.
func (s *Submission) reservation() string {
	tasks := render.Count(max(1, len(s.Array.Indexes)), "task")
	if service := s.Spec.Service; !service.IsZero() {
		tasks = "up to " + render.Count(service.Max, "replica")
	}
	need := s.Spec.Require
	parts := []string{render.Count(cmp.Or(need.Cores, 1), "CPU")}
	if memory := max(need.Memory, s.Spec.Memory); memory > 0 {
		parts = append(parts, quantity.FormatBytes(memory)+" of memory")
	}
	for _, r := range need.Resources {
		parts = append(parts, fmt.Sprintf("%d of %s", r.N, r.Name))
	}
	text := fmt.Sprintf("%s, each with %s and %s", tasks, strings.Join(parts, ", "), describeGPUs(need))
	if nodes := s.Spec.Ranks.Nodes; nodes > 1 {
		text += fmt.Sprintf(" on each of %d nodes", nodes)
	}
	return text
}

func describeGPUs(need protocol.Require) string {
	switch {
	case need.MilliGPUs == 0 && need.GPUMemory > 0:
		return quantity.FormatBytes(need.GPUMemory) + " of a GPU"
	case need.MilliGPUs%protocol.WholeGPU != 0:
		return quantity.FormatGPUs(need.MilliGPUs) + " of a GPU"
	}
	return render.Count(need.MilliGPUs/protocol.WholeGPU, "GPU")
}
