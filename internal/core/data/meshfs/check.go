package meshfs

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
)

// Check examines the whole tree. It restores the directories of orphans and the pins of files, gives a
// name to edits that an earlier release dropped, and lists the files whose content no live node has.
// If it fails, the report covers what it did until then.
func (t *Tree) Check(ctx context.Context) (api.TreeCheck, error) {
	c := &treeCheck{tree: t, cfg: &t.cfg}
	c.report = api.TreeCheck{Folders: []string{}, Recovered: []string{}, Repinned: []string{}, Missing: []api.FileInfo{}}
	var err error
	if c.scan, err = t.scanAll(ctx); err != nil {
		return c.report, err
	}
	for _, step := range []func(context.Context) error{c.checkContent, c.checkDirs, c.checkPins, c.recoverEdits} {
		if err := step(ctx); err != nil {
			return c.report, err
		}
	}
	return c.report, nil
}

// treeCheck is one run of Tree.Check, in one goroutine. Its steps only add to the report, so the report
// stays valid if a step fails.
type treeCheck struct {
	tree   *Tree
	cfg    *Config
	scan   scanFunc // of every path in the tree
	report api.TreeCheck
}

// scanAll returns a scanFunc for every path in the tree.
func (t *Tree) scanAll(ctx context.Context) (scanFunc, error) {
	if t.cfg.Entries.HoldsNamespace() {
		return t.scanLocal, nil
	}
	all, err := t.cfg.Entries.List(ctx, protocol.SpaceFiles, "")
	return func(_ context.Context, fn func(string, protocol.FileState) error) error {
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if !namespace.IsClean(key) || all[key].Deleted {
				continue
			}
			if err := fn(key, all[key].FileState()); err != nil {
				return err
			}
		}
		return nil
	}, err
}

func (c *treeCheck) checkContent(ctx context.Context) error {
	var batch, suspect []api.FileInfo
	flush := func() error {
		missing, err := c.tree.withoutHolder(ctx, batch)
		batch, suspect = nil, append(suspect, missing...)
		return err
	}
	err := c.scan(ctx, func(key string, s protocol.FileState) error {
		current, entries := namespace.View(key, s)
		if current != nil {
			entries = append(entries, *current)
		}
		for _, e := range entries {
			c.report.Names++
			batch = append(batch, e.Info)
		}
		if len(batch) < batchSize {
			return nil
		}
		return flush()
	})
	if err = errors.Join(err, flush()); err != nil {
		return err
	}
	// Ask again: a busy holder may have been late, and a file may have been replaced since the scan.
	if suspect, err = c.tree.withoutHolder(ctx, suspect); err != nil {
		return err
	}
	for _, info := range suspect {
		e, err := c.tree.lookup(ctx, info.Path)
		if err = ignore(err, fs.ErrNotExist); err != nil {
			return err
		}
		if e.Info.CID == info.CID {
			c.report.Missing = append(c.report.Missing, info)
		}
	}
	return nil
}

func (c *treeCheck) checkDirs(ctx context.Context) error {
	dirs, err := parentsOf(ctx, c.scan)
	if err != nil {
		return err
	}
	restored, _, err := c.tree.orphans.repairDirs(ctx, dirs)
	c.report.Folders = append(c.report.Folders, restored...)
	return err
}

func (c *treeCheck) checkPins(ctx context.Context) error {
	restored, err := c.tree.pins.restoreAll(ctx, c.scan)
	c.report.Repinned = append(c.report.Repinned, restored...)
	return err
}

// recoverEdits looks for pins from store formats 2 and 3 that no name needs. Those releases dropped
// an edit that was concurrent with the removal of its directory, and left only its pin.
func (c *treeCheck) recoverEdits(ctx context.Context) error {
	stored, err := c.cfg.Entries.List(ctx, protocol.SpacePins, "")
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		pin, ok := pins.Decode(stored[key])
		if !ok || pin.ID != 0 || !namespace.IsClean(pin.Path) {
			continue
		}
		stale, err := c.tree.pins.unneeded(ctx, pin)
		if err != nil {
			return err
		}
		if !stale {
			continue
		}
		name, err := c.recoverEdit(ctx, pin)
		if err = ignore(err, api.ErrNotFound); err != nil {
			return pathError("recover", pin.Path, err)
		}
		if name != "" {
			c.report.Recovered = append(c.report.Recovered, name)
		}
	}
	return nil
}

// recoverEdit names the content of a pin as a conflict file, unless a version of the same file
// already shows it, and then removes the pin. It returns the new name, if any.
func (c *treeCheck) recoverEdit(ctx context.Context, pin pins.Pin) (name string, err error) {
	original, isConflict := namespace.ConflictOf(pin.Path)
	name = pin.Path
	if !isConflict {
		original, name = pin.Path, namespace.ConflictPath(pin.Path, pin.At, pin.By)
	}
	siblings, err := c.tree.children(ctx, path.Dir(name))
	if err != nil {
		return "", err
	}
	showsEdit := func(e namespace.Entry) bool {
		of, _ := namespace.ConflictOf(e.Info.Path)
		sameFile := e.Info.Path == original || cmp.Or(e.Info.ConflictOf, of) == original
		return sameFile && e.Info.CID == pin.CID
	}
	if original != "" && slices.ContainsFunc(siblings, showsEdit) {
		return "", c.cfg.Content.UnpinFile(ctx, pin)
	}
	probe, cancel := context.WithCancel(ctx)
	defer cancel()
	f, err := c.cfg.Replicas.Open(probe, pin.CID)
	if err != nil {
		return "", err
	}
	if _, err := c.tree.revive(ctx, path.Dir(name)); err != nil {
		return "", err
	}
	// With an empty base, a file that already has this name is kept too.
	info := api.FileInfo{Path: name, CID: pin.CID, Size: f.Size(), Mode: 0o644, ModTime: pin.At, Copies: pin.Copies, Base: &api.Base{}}
	if err := c.tree.Link(ctx, info); err != nil {
		return "", err
	}
	return name, c.cfg.Content.UnpinFile(ctx, pin)
}
