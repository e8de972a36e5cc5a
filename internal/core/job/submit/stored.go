package submit

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// A job copies its local inputs to a few nodes, together. That would undo the placement of content that is
// in the mesh already, and fails for inputs that exceed a node. Those are the job's stored inputs.

const (
	// minStored is the size of all inputs in the mesh up to which a job simply copies them.
	minStored = 1 << 20
	// maxInPlace bounds the inputs that are spread from where they are, each through an open file.
	maxInPlace = 64
)

// storedInput is an input that has a pin, or is spread for the job.
type storedInput struct {
	copies int
	spread bool
	size   int64
	local  bool // it was imported for the job
}

// arrange decides whether the local inputs are spread. They stream to their holders before the job starts,
// unless it can read them all in place.
func (b *builder) arrange(ctx context.Context) error {
	var size int64
	var paths []string
	inPlace := b.early
	for _, list := range b.spec.AllInputs() {
		for _, name := range *list {
			if info, err := os.Stat(name); err == nil && b.isData(name) && !slices.Contains(paths, name) {
				paths, size = append(paths, name), size+content.LocalSize(ctx, name)
				if !info.Mode().IsRegular() || len(paths) > maxInPlace {
					inPlace = false
				}
				inPlace = inPlace && readsInPlace(b.spec, name)
			}
		}
	}
	// Inputs that fit in no way may be in the mesh already, or be needed only in place.
	b.noRoom = b.upload.Arrange(ctx, size)
	if b.noRoom == nil && b.upload.Spread() {
		b.early = inPlace
	}
	return ctx.Err()
}

// isData reports whether an input is only read in splits or ranges. Commands fetch the others whole.
func (b *builder) isData(name string) bool {
	return name != b.spec.Record && !slices.Contains(b.spec.Content, name)
}

// importInput imports a local input.
func (b *builder) importInput(ctx context.Context, name string) (imported storage.Imported, err error) {
	omit, err := b.unreadCredentials(ctx, name)
	if err != nil {
		return imported, err
	}
	spread := b.upload.Spread() && b.isData(name)
	switch {
	case b.early && len(omit) == 0 && readsInPlace(b.spec, name):
		imported, err = b.Content.ImportInPlace(ctx, b.hold, name, b.progress)
	case spread:
		if err = content.RefuseKeys(ctx, name); err == nil {
			imported, err = b.upload.Import(ctx, name, 0, content.WithoutTotal(b.progress), omit...)
		}
	default:
		imported, err = b.Content.ImportExcept(ctx, b.hold, name, b.progress, omit)
	}
	if b.noRoom != nil && errors.Is(err, storage.ErrFull) { // it has the amounts
		return imported, b.noRoom
	}
	b.imported += imported.Bytes
	if err == nil && spread && imported.Root.Codec() != protocol.CodecRaw {
		b.stored[imported.Root] = storedInput{copies: b.copies(), spread: true, size: imported.Bytes, local: true}
	} else if err == nil && spread && !b.early { // it is a single block, which goes with the bundle
		err = b.keepBlock(ctx, imported.Root)
	}
	return imported, err
}

// unreadCredentials returns the credentials below a local input, which must not be stored. It fails with api.ErrInput if
// the job would read any of them.
func (b *builder) unreadCredentials(ctx context.Context, input string) ([]string, error) {
	found, err := credfile.Below(ctx, input)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	skipsHidden := skipsHiddenIn(b.spec, input)
	read := slices.DeleteFunc(slices.Clone(found), func(w credfile.Withheld) bool {
		below, err := filepath.Rel(input, w.Path)
		return err == nil && skipsHidden && storage.IsHidden(filepath.ToSlash(below))
	})
	return credfile.Paths(found), credfile.RefuseInputs(read)
}

// skipsHiddenIn reports whether an input is read only by stages that skip hidden files.
func skipsHiddenIn(spec *api.JobSpec, input string) bool {
	readers, skippers := 0, 0
	for _, list := range append(spec.AllInputs(), &spec.Content, &spec.Data) {
		if !slices.Contains(*list, input) {
			continue
		}
		readers++
		for i := range spec.Stages {
			if stage := &spec.Stages[i]; list == &stage.Inputs && stage.SkipHidden {
				skippers++
			}
		}
	}
	return readers > 0 && readers == skippers
}

func (b *builder) keepBlock(ctx context.Context, c protocol.CID) error {
	data, err := b.Replicas.Streamer().Get(ctx, c)
	if err != nil {
		return err
	}
	return b.hold.Put(ctx, c, data)
}

func (b *builder) copies() int {
	return min(max(1, cmp.Or(b.spec.Copies, protocol.DefaultCopies)), protocol.MaxCopies)
}

// notePin records a pin of an input. Of several, a spread one counts.
func (b *builder) notePin(root protocol.CID, copies int, spread bool, size int64) {
	if known := b.stored[root]; !known.spread && (spread || copies > known.copies) {
		b.stored[root] = storedInput{copies: max(1, copies), spread: spread, size: size}
	}
}

// noteCID records how an input that is named by its CID is kept. One without a pin, such as the result of
// another job, is spread if it is too large to be copied.
func (b *builder) noteCID(ctx context.Context, root protocol.CID) {
	if root.Codec() != protocol.CodecDagPB {
		return
	}
	size := b.Content.Weigh(ctx, root)
	if size <= minStored {
		return
	}
	all, _ := b.Content.Pins(ctx, root) // without them, the input is copied
	for _, p := range all {
		b.notePin(root, p.Copies, p.Spread, size)
	}
	if len(all) > 0 {
		return
	}
	u := b.Content.NewUpload(b.copies(), false)
	defer u.Close(nil)
	u.Adopt(ctx, root)
	if u.Spread() {
		b.stored[root] = storedInput{copies: b.copies(), spread: true, size: size, local: true}
	}
}

// source returns an input for cutting. Splits follow its placement, unless they must be the same on
// every mesh.
func (b *builder) source(s *api.StageSpec, name string, root protocol.CID) storage.Source {
	in, stored := b.stored[root]
	portable := s.PortableSplits || b.spec.Policy.Memo
	follows := stored && !portable && in.copies < len(b.Cluster.Storing())
	return storage.Source{Root: root, Name: name, Scattered: follows, Spread: follows && in.spread}
}

// needsOf returns what a node must have to run the steps of a stage.
func (b *builder) needsOf(ctx context.Context, s *api.StageSpec) (protocol.Needs, error) {
	var stage protocol.Stage
	for i := range s.Steps {
		program, err := b.program(ctx, &s.Steps[i]) // nodes know a function only with its version
		if err != nil {
			return protocol.Needs{}, err
		}
		stage.Steps = append(stage.Steps, *program)
	}
	return scheduler.NeedsOf(&protocol.Manifest{Stages: []protocol.Stage{stage}, Require: b.spec.Require}, 0), nil
}

// locator returns the locator for the splits of a stage. It prefers the nodes that meet the job's requirements and
// can run its programs.
func (b *builder) locator(ctx context.Context, s *api.StageSpec) (storage.SizedLocator, error) {
	needs, err := b.needsOf(ctx, s)
	if err != nil {
		return nil, err
	}

	all, capable := map[peer.ID]int{}, map[peer.ID]int{}
	for _, n := range b.Cluster.Nodes() {
		all[n.ID] = n.Slots
		undiscovered := n.Has.Cores == 0 && !n.NoWork
		if !n.Paused && (undiscovered || n.Can(needs) == "") {
			capable[n.ID] = n.Slots
		}
	}
	if len(capable) == 0 { // the job will wait for one
		capable = all
	}
	return replica.Locator{Service: b.Replicas, Slots: capable}, nil
}

// storedInputs returns the value of Manifest.Stored. The manifest must have all its other roots.
func (b *builder) storedInputs(m protocol.Manifest) (out []protocol.StoredInput) {
	inputs := m.Inputs
	m.Inputs = nil
	others, size := m.Closure(), int64(0)
	for _, root := range inputs {
		in, stored := b.stored[root]
		if !stored || slices.Contains(others, root) { // it is a program's file too
			continue
		}
		if !in.local {
			in.copies = min(in.copies, m.Copies)
		}
		size += in.size
		out = append(out, protocol.StoredInput{Root: root, Copies: in.copies, Spread: in.spread})
	}
	if size <= minStored && !b.upload.Spread() {
		return nil
	}
	return out
}
