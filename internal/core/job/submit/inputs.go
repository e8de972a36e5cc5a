package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// portableSlots replaces the number of slots of the mesh for a stage with PortableSplits. Changing
// it changes the results of seeded samples.
const portableSlots = 16

// SplitTable is the stored list of a stage's splits.
type SplitTable struct {
	CID    protocol.CID
	Count  int
	bytes  int64    // in all splits
	inputs []string // their names
}

// split stores a stage's inputs and divides them into splits.
func (b *builder) split(ctx context.Context, s *api.StageSpec) (SplitTable, error) {
	if s.Tasks > 0 {
		cid, err := storage.EmptySplits(ctx, b.hold, s.Tasks)
		if err != nil {
			return SplitTable{}, fmt.Errorf("%w: stage %q: %w", api.ErrInput, s.Name, err)
		}
		return SplitTable{CID: cid, Count: s.Tasks}, nil
	}
	if len(s.Pieces) > 0 {
		return b.splitPieces(ctx, s)
	}
	inputs, err := b.inputsOf(ctx, s)
	if err != nil {
		return SplitTable{}, err
	}
	if len(inputs) > protocol.MaxInputs {
		return SplitTable{}, fmt.Errorf("%w: stage %q has %d inputs, at most %d", api.ErrInput, s.Name, len(inputs), protocol.MaxInputs)
	}
	cut := CutOf(b.spec, s, b.slots)
	cutInputs, format := Cutter(s, b.CutParquet)
	key := fmt.Sprintf("%q %v %s %v %v", inputs, cut, format, s.PortableSplits, s.Unordered)
	if t, done := b.tables[key]; done {
		return t, nil
	}
	if s.Unordered {
		if cut.Gather, err = b.locator(ctx, s); err != nil {
			return SplitTable{}, err
		}
	}
	var sources []storage.Source
	var roots []protocol.CID
	for _, name := range inputs {
		root, err := b.input(ctx, name)
		if err != nil {
			return SplitTable{}, err
		}
		sources, roots = append(sources, b.source(s, localfile.Original(name), root)), append(roots, root)
	}
	cid, t, err := cutInputs(ctx, b.Replicas.Reader(ctx, roots...), b.hold, sources, cut)
	if err != nil {
		return SplitTable{}, fmt.Errorf("planning the splits of stage %q: %w", s.Name, err)
	}
	b.bytes += t.Bytes
	b.tables[key] = SplitTable{cid, t.Count, t.Bytes, inputs}
	return b.tables[key], nil
}

// splitPieces stores a stage's inputs, with the splits that the spec lists.
func (b *builder) splitPieces(ctx context.Context, s *api.StageSpec) (SplitTable, error) {
	inputs, err := b.expand(ctx, s.Inputs)
	if err != nil {
		return SplitTable{}, err
	}
	if len(inputs) > protocol.MaxInputs {
		return SplitTable{}, fmt.Errorf("%w: stage %q has %d inputs, at most %d", api.ErrInput, s.Name, len(inputs), protocol.MaxInputs)
	}
	files := make([]protocol.CID, len(inputs))
	for i, name := range inputs {
		if files[i], err = b.input(ctx, name); err != nil {
			return SplitTable{}, err
		}
	}
	splits := make([][]storage.Piece, len(s.Pieces))
	for i, pieces := range s.Pieces {
		for _, p := range pieces {
			splits[i] = append(splits[i], storage.Piece{Offset: p[0], Length: p[1]})
		}
	}
	cid, t, err := storage.PlanPiecesOf(ctx, b.Replicas.Reader(ctx, files...), b.hold, files, splits)
	if err != nil {
		return SplitTable{}, fmt.Errorf("%w: planning the splits of stage %q: %w", api.ErrInput, s.Name, err)
	}
	b.bytes += t.Bytes
	return SplitTable{cid, t.Count, t.Bytes, inputs}, nil
}

// CutOf returns how the inputs of a stage are divided into splits, on a mesh with the given slots.
func CutOf(job *api.JobSpec, s *api.StageSpec, slots int) storage.Cut {
	cut := storage.Cut{
		Size: orDefault(s.Split, max(0, job.Split)), Slots: slots, Record: s.Record, Sample: s.Sample,
		Packed: s.AsTheyAre, Apart: s.Apart, Steady: job.Policy.Memo, SkipHidden: s.SkipHidden,
		Text: s.Text, TextOnly: s.TextOnly, Quoted: s.CSV, ZeroTerminated: s.ZeroTerminated,
	}
	if s.PortableSplits {
		cut.Slots = portableSlots
	}
	return cut
}

// inputsOf returns the inputs of a stage, with paths of the shared tree expanded to files.
func (b *builder) inputsOf(ctx context.Context, s *api.StageSpec) ([]string, error) {
	var all []string
	for _, input := range s.Inputs {
		names, err := b.expand(ctx, []string{input})
		if err != nil {
			return nil, err
		}
		if pattern, inTree := strings.CutPrefix(input, api.TreePrefix); inTree && s.SkipHidden {
			names = slices.DeleteFunc(names, func(name string) bool {
				return hiddenBelow(pattern, strings.TrimPrefix(name, api.TreePrefix))
			})
		}
		all = append(all, names...)
	}
	return all, nil
}

// hiddenBelow reports whether a file that a pattern of the shared tree selected is hidden. Path
// elements that the pattern itself spells with a leading dot or underscore do not count.
func hiddenBelow(pattern, file string) bool {
	named := strings.Split(path.Clean(pattern), "/")
	for element := range strings.SplitSeq(file, "/") {
		if storage.IsHidden(element) && !slices.ContainsFunc(named, func(name string) bool {
			matches, _ := path.Match(name, element) // a malformed pattern can only match literally
			return storage.IsHidden(name) && (matches || name == element)
		}) {
			return true
		}
	}
	return false
}

// expand replaces the inputs that name paths in the shared tree with the files that they select,
// sorted by path, each with api.TreePrefix. It fails with api.ErrInput if an input selects no file.
func (b *builder) expand(ctx context.Context, inputs []string) (names []string, err error) {
	for _, in := range inputs {
		pattern, inTree := strings.CutPrefix(in, api.TreePrefix)
		if !inTree {
			names = append(names, in)
			continue
		}
		files, err := b.Glob(ctx, pattern)
		switch {
		case errors.Is(err, api.ErrUnreachable):
			return nil, fmt.Errorf("the input %s: %w", in, err)
		case err != nil:
			return nil, fmt.Errorf("%w: the input %s: %w", api.ErrInput, in, err)
		case len(files) == 0:
			return nil, fmt.Errorf("%w: the input %s matches no file in the shared tree", api.ErrInput, in)
		}
		for _, f := range files {
			names = append(names, api.TreePrefix+f.Path)
			if b.addInput(api.TreePrefix+f.Path, f.CID) == f.CID {
				b.notePin(f.CID, f.Copies, f.Spread, f.Size)
			}
		}
	}
	return names, nil
}

// input returns the root of an input. It imports a local path, or checks that a CID is available.
func (b *builder) input(ctx context.Context, name string) (protocol.CID, error) {
	if root, known := b.inputs[name]; known {
		return root, nil
	}
	if _, err := os.Lstat(name); err == nil {
		imported, err := b.importInput(ctx, name)
		if err != nil {
			return "", err
		}
		return b.addInput(name, imported.Root), nil
	}
	root, err := protocol.ParseCID(name)
	if err != nil {
		return "", fmt.Errorf("%w: %s is not a local file, a local folder or a CID: for a path in the shared tree, write mesh:/PATH",
			api.ErrInput, name)
	}
	if here, _ := b.Store.Has(ctx, root); !here && !b.Replicas.Exist(ctx, []protocol.CID{root}) {
		return "", fmt.Errorf("%w: input %s", api.ErrNotFound, root)
	}
	if b.isData(name) && !slices.ContainsFunc(b.spec.Programs(), func(p *api.ProgramSpec) bool { return p.Errands }) { // not a file set
		b.noteCID(ctx, root)
	}
	return b.addInput(name, root), nil
}

// addInput records an input and returns its root. The first root of a name counts, so that all
// stages read the same version of a file.
func (b *builder) addInput(name string, root protocol.CID) protocol.CID {
	if first, known := b.inputs[name]; known {
		return first
	}
	b.inputs[name] = root
	if !slices.Contains(b.roots, root) {
		b.roots = append(b.roots, root)
	}
	return root
}
