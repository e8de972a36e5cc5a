package task

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/ops"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// recipeVersion is raised when nodes come to make something else of the same recipe.
const recipeVersion = 1

// recipe is all that determines what a task gives, as long as its programs go by nothing
// else: the same in every job that computes the same.
type recipe struct {
	_        struct{} `cbor:",toarray"`
	Version  int
	Manifest uint           // its version, which says how programs are run
	Stage    protocol.Stage // without where it stands in its job
	Env      []string
	Sources  []source // the stages that it reads, and those beside
	Inputs   []protocol.CID
	Split    storage.Split
	Followed bool // see isFollowed
	Index    int  // which task of how many it is, where that shows
	Tasks    int
}

// source is how the results of a stage are read.
type source struct {
	_          struct{} `cbor:",toarray"`
	Name       string   // of the file that they are, for one beside
	Results    int
	Pairs      bool
	Packed     bool
	By         protocol.Partitioner
	Partitions int
}

// Recipe is the digest of all that determines what a task gives. There is none of a task
// that only joins what others gave, nor when its split cannot be read: then Run says why.
func (r *Runner) Recipe(ctx context.Context, w Work) (protocol.Digest, bool) {
	t := &running{r: r, w: w, stage: &w.Manifest.Stages[w.Task.Stage]}
	if t.stage.Kind == protocol.ConcatStage || t.dealInputs() != nil {
		return protocol.Digest{}, false
	}
	out := recipe{Version: recipeVersion, Manifest: w.Manifest.Version, Stage: *t.stage, Env: w.Manifest.Env, Inputs: cidsOf(slices.Concat(t.list, t.beside))}
	out.Stage.Tasks, out.Stage.Splits, out.Stage.From, out.Stage.Beside, out.Stage.Width = 0, "", nil, nil, 0
	out.Followed = t.stage.Partitions == 0 && t.isFollowed()
	if t.showsPlace() {
		out.Index, out.Tasks = w.Task.Index, t.stage.Tasks
	}
	for i, span := range t.spans {
		out.Sources = append(out.Sources, t.source(span.Stage, "", len(t.list[i])))
	}
	for i, stage := range t.stage.Beside {
		out.Sources = append(out.Sources, t.source(stage, w.Manifest.Stages[stage].Name, len(t.beside[i])))
	}
	if t.stage.IsSource() {
		var err error
		if out.Split, err = r.splits.Find(ctx, r.cfg.Inputs.Getter(w.Inputs), t.stage.Splits, w.Task.Index); err != nil {
			return protocol.Digest{}, false
		}
	}
	return sha256.Sum256(append(protocol.Encode(out), t.opsRevision()...)), true
}

// opsRevision returns a suffix for the recipe of a task that runs built-in operations, so that a
// correction to them invalidates their memoized results and no others.
func (t *running) opsRevision() []byte {
	if slices.ContainsFunc(t.stage.Programs(), func(p *protocol.Program) bool { return p.Kind == protocol.Builtin }) {
		return protocol.Encode(ops.Revision)
	}
	return nil
}

func (t *running) source(stage int, name string, results int) source {
	s := &t.w.Manifest.Stages[stage]
	return source{Name: name, Results: results, Pairs: s.Pairs, Packed: s.Packed, By: s.By, Partitions: s.Partitions}
}

// showsPlace reports whether what the task gives depends on which task of its stage it is.
func (t *running) showsPlace() bool {
	if t.stage.Kind == protocol.ReduceStage || t.stage.By == protocol.ByTurns || t.stage.By == protocol.BySpread {
		return true
	}
	for _, p := range t.stage.Programs() {
		if p.Kind == protocol.Func || p.Kind == protocol.Builtin {
			return true
		}
	}
	return false
}
