package submit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// stageName matches a valid name of a stage. The name must be usable as a file name, because the
// stage's result may be placed next to a program.
var stageName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// builder builds the manifest of one job. It stores each program and input once.
type builder struct {
	*Service
	hold     *storage.Hold
	upload   *content.Upload // of the local inputs, if they are spread
	noRoom   error           // why those fit in no way, if they do not
	spec     *api.JobSpec
	progress api.Progress
	slots    int  // of the mesh, fixed for all stages
	early    bool // the job may start before its commit
	relayed  bool // it does, and its holders get its shared files from its workers

	isChild bool         // the job ends with the cancellation of the job whose function submits it
	retries protocol.CID // see protocol.Origin

	files    []protocol.File // that accompany the programs
	programs map[string]*protocol.Program
	binaries map[string]protocol.CID // by path
	inputs   map[string]protocol.CID
	tables   map[string]SplitTable
	stored   map[protocol.CID]storedInput
	roots    []protocol.CID // of all inputs, in order
	bytes    int64          // in all splits
	imported int64          // the bytes of all local files
}

// newBuilder returns a builder. The caller must close its upload.
func (s *Service) newBuilder(hold *storage.Hold, spec *api.JobSpec, progress api.Progress) *builder {
	b := &builder{
		Service: s, hold: hold, spec: spec, progress: progress, slots: cluster.Slots(s.Cluster.Peers()), early: s.mayStartEarly(spec),
		programs: map[string]*protocol.Program{}, inputs: map[string]protocol.CID{}, tables: map[string]SplitTable{},
		binaries: map[string]protocol.CID{}, stored: map[protocol.CID]storedInput{},
	}
	b.upload = s.Content.NewUpload(b.copies(), false)
	return b
}

// inheritPriority gives a job the priority of the function that submits it, unless the job has chosen a queue. A job
// with a priority of its own has the queue ByPriority.
func inheritPriority(p *protocol.Policy, parent int) {
	if p.Queue == "" && parent != 0 {
		p.Queue = protocol.ByPriority
		p.Priority = parent
	}
}

// build returns the job's manifest and its signed form.
func (b *builder) build(ctx context.Context) (m *protocol.Manifest, doc []byte, err error) {
	if err := checkSpec(b.spec); err != nil {
		return nil, nil, err
	}
	specs, err := stagesOf(b.spec)
	if err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(b.Cluster.MaySubmit(b.Cluster.ID()), b.Cluster.CheckMajority()); err != nil {
		return nil, nil, err
	}
	if err := b.checkDependencies(ctx, b.spec.After, b.spec.Conditions); err != nil {
		return nil, nil, err
	}
	if err := FindMounts(ctx, b.Stat, b.spec.Require.Mounts); err != nil {
		return nil, nil, err
	}
	if err := b.linkVersions(ctx, &b.spec.Service); err != nil {
		return nil, nil, err
	}
	secrets, err := b.lookUpSecrets()
	if err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(b.storeFiles(ctx), b.arrange(ctx)); err != nil {
		return nil, nil, err
	}
	stages, err := Lay(ctx, specs, b.program, b.split)
	if err != nil {
		return nil, nil, err
	}
	m = NewManifest(b.Cluster.Clock.Local(), b.spec, stages)
	if m.Policy.Memo && m.Mode != protocol.Strict {
		return nil, nil, fmt.Errorf("%w: results can be reused only if the job's commands and functions are deterministic; "+
			"if they are, use the mode strict (--mode strict)", api.ErrInput)
	}
	if err := applySchedule(m); err != nil {
		return nil, nil, err
	}
	data, err := b.storeData(ctx)
	if err != nil {
		return nil, nil, err
	}
	m.Inputs = b.roots
	m.Bytes = b.bytes
	m.Submitter = b.Cluster.ID()
	m.Origin = scope.Origin(ctx)
	m.Origin.Retries = b.retries
	if !b.isChild {
		m.Origin.Parent = ""
	}
	inheritPriority(&m.Policy, scope.Of(ctx).Priority)
	m.Region = b.Cluster.Region()
	if err := b.storeContent(ctx, m, data); err != nil {
		return nil, nil, err
	}
	if err := b.attachImage(ctx, m); err != nil {
		return nil, nil, err
	}
	variables, err := b.takeVariables(ctx, m)
	if err != nil {
		return nil, nil, err
	}
	contents := secret.Contents{Secrets: secrets, Env: variables, Shared: b.spec.ShareSealedEnv}
	if err := b.bind(ctx, b.hold, m, contents); err != nil {
		return nil, nil, err
	}
	m.Stored = b.storedInputs(*m)
	b.decideStart(ctx, m)
	if doc, err = b.sign(m); err != nil {
		return nil, nil, err
	}
	return m, doc, nil
}

// Lay returns the stages of a manifest, including those that merge and concatenate results. It calls
// program for each program, and split for each stage that reads no other.
func Lay(
	ctx context.Context, specs []api.StageSpec,
	program func(context.Context, *api.ProgramSpec) (*protocol.Program, error),
	split func(context.Context, *api.StageSpec) (SplitTable, error),
) ([]protocol.Stage, error) {
	indexes := map[string]int{}
	var stages []protocol.Stage
	for i := range specs {
		s := &specs[i]
		stage, err := linkStage(s, indexes)
		if err != nil {
			return nil, fmt.Errorf("%w: stage %q: %w", api.ErrInput, s.Name, err)
		}
		for i := range s.Steps {
			p, err := program(ctx, &s.Steps[i])
			if err != nil {
				return nil, err
			}
			stage.Steps = append(stage.Steps, *p)
		}
		stage.Generates = s.Tasks > 0 && len(stage.Steps) > 0 && !task.TakesStreams(&stage.Steps[0])
		if s.Combine != nil {
			if stage.Combine, err = program(ctx, s.Combine); err != nil {
				return nil, err
			}
		}
		if len(s.From) == 0 {
			t, err := split(ctx, s)
			if err != nil {
				return nil, err
			}
			stage.Splits, stage.Tasks = t.CID, t.Count
		}
		indexes[s.Name], stages = len(stages), append(stages, stage)
	}
	stages, err := scheduler.Lay(stages)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return stages, nil
}

// linkStage checks a stage, and resolves the names of the earlier stages that it reads.
func linkStage(s *api.StageSpec, earlier map[string]int) (protocol.Stage, error) {
	stage := protocol.Stage{Name: s.Name, Kind: s.Kind, Partitions: s.Partitions, By: s.By, Pairs: s.Pairs, Packed: s.Packed, Width: s.Width}
	if !stageName.MatchString(s.Name) {
		return stage, errors.New("a name must consist of letters, digits and . _ -, and begin with a letter or digit")
	}
	if _, taken := earlier[s.Name]; taken {
		return stage, errors.New("another stage has this name")
	}
	for i, name := range slices.Concat(s.From, s.Beside) {
		switch index, known := earlier[name]; {
		case !known:
			return stage, fmt.Errorf("it reads %q, and no stage before it has that name", name)
		case i < len(s.From):
			stage.From = append(stage.From, index)
		default:
			stage.Beside = append(stage.Beside, index)
		}
	}
	if sources := min(1, len(s.From)) + min(1, len(s.Inputs)) + min(1, max(0, s.Tasks)); sources != 1 {
		return stage, errors.New("it must read inputs, or other stages, or have a number of tasks that read nothing")
	}
	return stage, nil
}

// Import implements FileImporter, and counts the bytes.
func (b *builder) Import(ctx context.Context, hold *storage.Hold, path string, progress api.Progress) (storage.Imported, error) {
	imported, err := b.Content.Import(ctx, hold, path, progress)
	b.imported += imported.Bytes
	return imported, err
}

// storeFiles stores the files that accompany the programs.
func (b *builder) storeFiles(ctx context.Context) error {
	for _, local := range b.spec.Files {
		f, err := StoreFile(ctx, b, b.hold, filepath.Base(local), local)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(b.files, func(other protocol.File) bool { return other.Name == f.Name }) {
			return fmt.Errorf("%w: two files are named %s, but all files are placed in the task's folder", api.ErrInput, f.Name)
		}
		f.Exec = f.Exec || storage.IsProgram(local)
		b.files = append(b.files, f)
	}
	if set := b.spec.FileSet; set.Defined() {
		if slices.ContainsFunc(b.spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind != protocol.Exec || p.Resident }) {
			return fmt.Errorf("%w: only commands that are not resident can use a file set", api.ErrInput)
		}
		if err := replica.CheckCID(set); err != nil {
			return err
		}
		if err := b.Replicas.FetchDAG(ctx, set); err != nil {
			return fmt.Errorf("%w: reading the file set: %w", api.ErrInput, err)
		}
		b.files = append(b.files, protocol.File{Name: protocol.FileSetName, CID: set})
	}
	return nil
}

// StoreFile stores a regular file that is to appear in a program's directory under the given name.
func StoreFile(ctx context.Context, importer FileImporter, hold *storage.Hold, name, local string) (protocol.File, error) {
	info, err := os.Stat(local)
	if err != nil {
		return protocol.File{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if !info.Mode().IsRegular() {
		return protocol.File{}, fmt.Errorf("%w: %s is not a file; name each file that the program needs", api.ErrInput, local)
	}
	imported, err := importer.Import(ctx, hold, local, nil)
	return protocol.File{Name: name, CID: imported.Root, Exec: info.Mode()&0o111 != 0}, err
}

// program stores a program, once for all stages that run it.
func (b *builder) program(ctx context.Context, spec *api.ProgramSpec) (p *protocol.Program, err error) {
	key := programKey(spec)
	if p := b.programs[key]; p != nil {
		return p, nil
	}
	p = &protocol.Program{Kind: spec.Kind}
	switch spec.Kind {
	case protocol.Builtin:
		p.Func = spec.Func
		p.Args = []byte(spec.Args)
		if err = ops.Check(p.Func, p.Args); err != nil {
			err = fmt.Errorf("%w: %w", api.ErrInput, err)
		}
	case protocol.Exec:
		p.Command, p.Errands, p.Resident, p.Files = spec.Command, spec.Errands, spec.Resident, b.files
	case protocol.Func:
		p.Args = []byte(spec.Args)
		p.Func, err = b.Cluster.ResolveFunc(spec.Func)
		if errors.Is(err, api.ErrNoCapableNode) {
			err = protocol.WithLacks(err, protocol.LackFunction)
		}
	case protocol.Binary:
		p, err = b.storeBinary(ctx, spec)
	case protocol.Wasm:
		p.Files = b.files
		p.Module, err = b.storeModule(ctx, spec.Path)
	default:
		err = fmt.Errorf("%w: unknown kind of program %q", api.ErrInput, spec.Kind)
	}
	if err != nil {
		return nil, err
	}
	b.programs[key] = p
	return p, nil
}

func programKey(spec *api.ProgramSpec) string {
	return fmt.Sprintf("%s\n%s\n%s\n%v %v\n%s\n%x\n%s", spec.Kind, spec.Path, spec.Command, spec.Errands, spec.Resident, spec.Func, spec.Args, spec.Platform)
}

// storeModule stores a WebAssembly module. It compiles a Go source file first.
func (b *builder) storeModule(ctx context.Context, module string) (protocol.CID, error) {
	if b.PrepareModule == nil {
		return "", fmt.Errorf("%w: this node's program has no support for WebAssembly; submit the job on another node", api.ErrInput)
	}
	compiled := filepath.Join(b.Scratch, rand.Text()+".wasm")
	defer os.Remove(compiled) // if there is one
	module, err := b.PrepareModule(ctx, module, compiled)
	if err != nil {
		return "", err
	}
	imported, err := b.Import(ctx, b.hold, module, nil)
	return imported.Root, err
}
