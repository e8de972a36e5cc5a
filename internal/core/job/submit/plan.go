package submit

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Plan builds a job as Submit does, including its inputs, and describes it without submitting it. A
// job that no live node can run still has a plan.
func (s *Service) Plan(ctx context.Context, spec api.JobSpec, progress api.Progress) (api.Plan, error) {
	hold := s.Store.Hold()
	defer hold.Release()
	b := s.newBuilder(hold, &spec, progress)
	defer b.upload.Close(nil)
	m, _, err := b.build(ctx)
	if err != nil {
		return api.Plan{}, err
	}
	p := api.Plan{Name: m.Name, Tasks: m.Tasks(), Bytes: m.Bytes, Copies: m.Copies, Mode: m.Mode}
	if p.Inputs, err = b.plannedInputs(ctx); err != nil {
		return api.Plan{}, err
	}
	p.Held = holdings(p.Inputs)
	p.Stages = b.plannedStages(m.Stages, p.Inputs)
	s.Cluster.Discover(ctx)
	switch err := s.Runnable(ctx, m); {
	case errors.Is(err, api.ErrNoCapableNode):
		p.Unable = cause.Detail(err)
		p.Lacks = protocol.LacksOf(err)
	case err != nil:
		return api.Plan{}, err
	}
	return p, nil
}

func (b *builder) plannedInputs(ctx context.Context) ([]api.PlannedInput, error) {
	holders := replica.Holders{}
	if len(b.roots) > 0 {
		holders = b.Replicas.Find(ctx, replica.Query{Roots: b.roots})
	}
	inputs, listed := []api.PlannedInput{}, map[string]bool{}
	for _, list := range b.spec.AllInputs() {
		names, err := b.expand(ctx, *list)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if listed[name] {
				continue
			}
			listed[name] = true
			root := b.inputs[name]
			info, err := storage.Stat(ctx, b.Replicas.Reader(ctx, root), root)
			if err != nil {
				return nil, replica.NotFound(root, err)
			}
			inputs = append(inputs, api.PlannedInput{Name: name, CID: root, Bytes: info.Size, Files: info.Files,
				Holders: append([]peer.ID{}, holders[root]...)})
		}
	}
	return inputs, nil
}

// holdings sums the inputs by holder, most bytes first.
func holdings(inputs []api.PlannedInput) []api.Holding {
	byNode := map[peer.ID]api.Holding{}
	for _, in := range inputs {
		for _, id := range in.Holders {
			byNode[id] = api.Holding{Node: id, Inputs: byNode[id].Inputs + 1, Bytes: byNode[id].Bytes + in.Bytes}
		}
	}
	out := slices.AppendSeq([]api.Holding{}, maps.Values(byNode))
	slices.SortFunc(out, func(a, b api.Holding) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Node, b.Node)) })
	return out
}

func (b *builder) plannedStages(stages []protocol.Stage, inputs []api.PlannedInput) []api.PlannedStage {
	out := make([]api.PlannedStage, len(stages))
	for i := range stages {
		s := &stages[i]
		out[i] = api.PlannedStage{
			Name: s.Name, Kind: s.Kind, Tasks: s.Tasks, From: append([]int{}, s.From...), Beside: append([]int{}, s.Beside...),
			Width: s.Width, Inputs: []int{}, Steps: []string{}, Partitions: s.Partitions, By: s.By, Combine: b.describe(s.Combine),
		}
		for _, t := range b.tables {
			if t.CID == s.Splits {
				out[i].Bytes, out[i].Inputs = t.bytes, indexesOf(t.inputs, inputs)
			}
		}
		for j := range s.Steps {
			out[i].Steps = append(out[i].Steps, b.describe(&s.Steps[j]))
		}
	}
	return out
}

func indexesOf(names []string, inputs []api.PlannedInput) []int {
	out := []int{}
	for _, name := range names {
		if i := slices.IndexFunc(inputs, func(in api.PlannedInput) bool { return in.Name == name }); i >= 0 && !slices.Contains(out, i) {
			out = append(out, i)
		}
	}
	return out
}

// describe names a program as the spec does.
func (b *builder) describe(p *protocol.Program) string {
	switch {
	case p == nil:
		return ""
	case p.Kind == protocol.Exec:
		return "exec:" + p.Command
	case p.Kind == protocol.Func || p.Kind == protocol.Binary:
		return string(p.Kind) + ":" + p.Func
	case p.Kind == protocol.Builtin:
		if args := string(p.Args); args != "" && args != "{}" {
			return p.Func + " " + args
		}
		return p.Func
	}
	for _, spec := range b.spec.Programs() {
		if stored := b.programs[programKey(spec)]; stored != nil && stored.Module == p.Module {
			return filepath.Base(spec.Path)
		}
	}
	return p.Module.String()
}
