package task

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// recipeVersion must be incremented whenever the same recipe starts to produce a different result.
const recipeVersion = 1

// recipe holds everything that determines a task's result, provided that its programs are
// deterministic. It is equal in all jobs that compute the same thing.
type recipe struct {
	_        struct{} `cbor:",toarray"`
	Version  int
	Manifest uint           // manifest version, which affects how programs run
	Stage    protocol.Stage // with its position in the job cleared
	Env      []string
	Sources  []source // the input stages, then the side input stages
	Inputs   []protocol.CID
	Split    storage.Split
	Followed bool // see isFollowed
	Index    int  // Index and Tasks are set only if the result depends on them
	Tasks    int
}

// source describes how the results of an input stage are read.
type source struct {
	_          struct{} `cbor:",toarray"`
	Name       string   // file name, for a side input
	Results    int
	Pairs      bool
	Packed     bool
	By         protocol.Partitioner
	Partitions int
}

// Recipes returns digests of everything that determines a task's result, under which to look for it. A result
// is memoized under the first, or under the last if it is [Output.Personal]. That one includes the submitter if
// the task runs commands. It returns nil for a concat task, and if the task's split or variables are unreadable; Run then
// reports the error.
func (r *Runner) Recipes(ctx context.Context, w Work) []protocol.Digest {
	t := &inputs{assignment: r.assign(w)}
	if t.stage.Kind == protocol.ConcatStage || t.group() != nil {
		return nil
	}
	sealed, err := t.openEnvelope(ctx, r.cfg.Inputs.Getter(w.Inputs))
	if err != nil {
		return nil
	}
	out := recipe{Version: recipeVersion, Manifest: w.Manifest.Version, Stage: *t.stage, Env: slices.Concat(sealed.Env, w.Manifest.Env),
		Inputs: cidsOf(slices.Concat(t.list, t.sideInputs)...)}
	out.Inputs = append(out.Inputs, w.Manifest.Content...)
	out.Stage.Tasks, out.Stage.Width = 0, 0
	out.Stage.Splits = ""
	out.Stage.From, out.Stage.Beside = nil, nil
	out.Followed = t.stage.Partitions == 0 && t.isFollowed()
	if t.dependsOnIndex() {
		out.Index, out.Tasks = w.Task.Index, t.stage.Tasks
	}
	for i, span := range t.spans {
		out.Sources = append(out.Sources, t.source(span.Stage, "", len(t.list[i])))
	}
	for i, stage := range t.stage.Beside {
		out.Sources = append(out.Sources, t.source(stage, w.Manifest.Stages[stage].Name, len(t.sideInputs[i])))
	}
	if t.stage.IsSource() {
		if out.Split, err = r.splits.Find(ctx, r.cfg.Inputs.Getter(w.Inputs), t.stage.Splits, w.Task.Index); err != nil {
			return nil
		}
	}
	shared := sha256.Sum256(append(protocol.Encode(out), t.opsRevision()...))
	personal := sha256.Sum256(append(shared[:], w.Manifest.Submitter...))
	switch {
	case t.hasEnvironment(): // earlier releases share such results
		return []protocol.Digest{personal}
	case slices.ContainsFunc(t.stage.Programs(), func(p *protocol.Program) bool { return p.Kind == protocol.Exec || p.Kind == protocol.Binary }):
		return []protocol.Digest{shared, personal}
	}
	return []protocol.Digest{shared}
}

// hasEnvironment reports whether the task's commands run in an environment from the cache of packages, which
// their submitter can write.
func (a *assignment) hasEnvironment() bool {
	return slices.ContainsFunc(a.stage.Programs(), func(p *protocol.Program) bool {
		return slices.ContainsFunc(p.Files, func(f protocol.File) bool { return f.Name == shellcmd.Launcher })
	})
}

// opsRevision returns a suffix for the recipe of a task that runs built-in operations, so that a
// correction to them invalidates their memoized results and no others.
func (a *assignment) opsRevision() []byte {
	if slices.ContainsFunc(a.stage.Programs(), func(p *protocol.Program) bool { return p.Kind == protocol.Builtin }) {
		return protocol.Encode(ops.Revision)
	}
	return nil
}

func (a *assignment) source(stage int, name string, results int) source {
	s := &a.w.Manifest.Stages[stage]
	return source{Name: name, Results: results, Pairs: s.Pairs, Packed: s.Packed, By: s.By, Partitions: s.Partitions}
}

// dependsOnIndex reports whether the task's result depends on its index in the stage.
func (a *assignment) dependsOnIndex() bool {
	if a.stage.Kind == protocol.ReduceStage || a.stage.By == protocol.ByTurns || a.stage.By == protocol.BySpread {
		return true
	}
	for _, p := range a.stage.Programs() {
		if p.Kind == protocol.Func || p.Kind == protocol.Builtin || p.Kind == protocol.Binary {
			return true
		}
	}
	return false
}
