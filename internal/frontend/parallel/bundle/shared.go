package bundle

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Sharer stores the files that all commands of a run share.
type Sharer interface {
	// Share stores the file set that fill writes. It returns the zero CID if the mesh has nodes that
	// cannot use one.
	Share(fill func(*fileset.TarWriter) error) (protocol.CID, error)
	// Glob is a fileset.Glob.
	Glob(pattern string) (files []api.FileInfo, links int, err error)
}

// InTree reports whether a path is in the shared tree. A local directory named "mesh:" takes precedence.
func InTree(name string) bool {
	_, err := os.Lstat(name)
	return strings.HasPrefix(name, api.TreePrefix+"/") && err != nil
}

// share lists the files that every command gets, and stores them as a file set if that is possible.
func (b *Bundle) share(r *Rules) error {
	stored := map[string]api.FileInfo{} // by their paths from the working directory
	for _, local := range r.Base {
		if InTree(local) {
			if err := r.globTree(local, stored, b.warn); err != nil {
				return err
			}
			continue
		}
		if r.SamePaths && IsPlainAbsolute(local) {
			if err := b.addAbsolute(r, local); err != nil {
				return err
			}
			continue
		}
		remote, err := remotePath(local, true)
		if err != nil {
			return err
		}
		paths, err := expand([]Path{{local, remote}})
		if err != nil {
			return err
		}
		b.base = append(b.base, paths...)
	}
	set := b.newListing(workDir(b.dir, b.roots()), fileset.MaxEntries)
	set.links = true
	if err := set.addProject(); err != nil {
		return err
	}
	if err := set.addAll(b.base); err != nil {
		return err
	}
	for remote, f := range stored {
		if _, taken := set.entries[set.name(remote)]; taken {
			return fmt.Errorf("the command would see both %s%s and a local file as %q", api.TreePrefix, f.Path, remote)
		}
		set.entries[set.name(remote)] = entry{stored: &f}
		b.context = append(b.context, fmt.Sprintf("%q %s", remote, f.CID))
	}
	var err error
	if r.Sharer != nil && len(set.entries) > 0 {
		b.FileSet, err = r.Sharer.Share(set.writeTo)
	}
	switch {
	case b.FileSet.Defined():
		b.shared = set
	case err == nil && len(stored) > 0 && !r.DryRun:
		err = errors.New("files of the shared tree cannot be sent with --onall, or while a worker runs an earlier release; " +
			"fetch them first with: meshnode get")
	}
	return err
}

// globTree adds the files that a path in the shared tree selects.
func (r *Rules) globTree(name string, files map[string]api.FileInfo, warn func(string)) error {
	if r.Sharer == nil {
		files[name] = api.FileInfo{}
		return nil
	}
	selected, err := fileset.Select(strings.TrimPrefix(name, api.TreePrefix), r.Sharer.Glob)
	if maps.Copy(files, selected.Files); selected.Warning != "" {
		warn(selected.Warning)
	}
	return err
}

// maxGenerated bounds a file such as /proc/cpuinfo, which is read into memory to learn its size.
const maxGenerated = 64 << 20

// writeTo writes the listed files as a file set.
func (l *listing) writeTo(w *fileset.TarWriter) error {
	for _, name := range l.names() {
		if err := l.write(w, name); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) write(w *fileset.TarWriter, name string) error {
	e, f, create := l.entries[name], l.describe(name), shellcmd.CreateFunc(w.Create)
	switch {
	case e.stored != nil && f.Size > 0:
		return w.Link(f, e.stored.CID)
	case e.stored != nil || !f.IsRegular():
		return create.Copy(f, nil)
	}
	content, err := open(e.local)
	if err != nil {
		return err
	}
	defer content.Close()
	if disk.HasTrueSize(e.local, e.info) {
		return create.Copy(f, content)
	}
	generated, err := io.ReadAll(io.LimitReader(content, maxGenerated+1))
	if err != nil {
		return err
	}
	if len(generated) > maxGenerated {
		return fmt.Errorf("%q has no size, and is too long to be measured; copy it to an ordinary file", e.local)
	}
	f.Size = int64(len(generated))
	return create.Copy(f, bytes.NewReader(generated))
}

// dropShared removes the entries of a command that the file set provides.
func (b *Bundle) dropShared(e *shellcmd.Command, list *listing) error {
	if b.shared.dir != "" {
		e.SetDepth = strings.Count(b.shared.dir, "/") + 1
	}
	for name, own := range list.entries {
		inSet, ok := setName(e, name)
		shared, known := b.shared.entries[inSet]
		if !ok || own.info == nil {
			continue
		}
		isOtherFile := shared.stored != nil || shared.info != nil && !os.SameFile(shared.info, own.info)
		switch {
		case known && isOtherFile:
			return errClash(cmp.Or(shared.local, inSet), own.local)
		case known && shared.info != nil || b.shared.isBehindLink(inSet):
			delete(list.entries, name)
		}
	}
	return nil
}

// setName returns the name in the file set of an entry of a command's directory.
func setName(e *shellcmd.Command, name string) (string, bool) {
	if e.SetDir() == "." {
		return name, true
	}
	return strings.CutPrefix(name, e.SetDir()+"/")
}

// isBehindLink reports whether a parent of an entry is a link.
func (l *listing) isBehindLink(name string) bool {
	for name = path.Dir(name); name != "."; name = path.Dir(name) {
		if l.entries[name].link != "" {
			return true
		}
	}
	return false
}
