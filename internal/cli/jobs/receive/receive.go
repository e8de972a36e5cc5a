// Package receive writes the files that commands return. It has one policy: no version of a file is dropped
// unless the command that replaces it has seen it, or the user has asked for that. Any other is moved to a
// backup directory, and reported.
//
// A Receiver is not safe for concurrent use.
package receive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

// Existing says what happens to a file that was there before the Receiver.
type Existing int

// The choices.
const (
	BackUp Existing = iota
	Refuse
	Replace
)

// Receiver writes the files of one run of the program. The zero value writes to the working directory.
type Receiver struct {
	Dir      string // holds the backups
	Existing Existing

	written  map[string]bool
	links    map[string]bool // those of written that were links
	backups  string          // their directory, once there is one
	replaced versions
	repeated versions
}

// versions counts the versions that were backed up for one reason.
type versions struct {
	count         int
	first, backup string
}

// Create opens the destination of a returned file. The file appears when it is closed, with its
// modification time and with its mode less the umask. Saw may be nil. It reports whether the command got
// the given version of the file as an input.
func (r *Receiver) Create(f shellcmd.File, to string, saw func(fs.FileInfo) bool) (io.WriteCloser, error) {
	if err := r.checkPath(f, to); err != nil {
		return nil, err
	}
	if f.Folder {
		return nil, os.MkdirAll(to, 0o777)
	}
	dir, base := filepath.Split(to)
	switch info, err := os.Lstat(to); {
	case err != nil:
	case info.IsDir():
		return nil, fmt.Errorf("cannot write the returned file %s: it is a directory here", to)
	case r.Existing == Refuse && !r.written[filepath.Clean(to)]:
		return nil, clierr.WithHint(fmt.Errorf("%s already exists", render.Printable(to)), "add --force to replace existing files, or name another directory")
	}
	if err := os.MkdirAll(dir+".", 0o777); err != nil {
		return nil, err
	}
	sum := sha256.Sum256([]byte(base)) // base itself may already have the maximum length
	p := &pendingFile{r: r, temp: fmt.Sprintf("%s.meshnode-%x.tmp", dir, sum[:8]), to: to, attrs: f.Attrs, saw: saw}
	_ = os.Remove(p.temp) // an interrupted run may have left one; creating it reports if it remains
	if f.Link != "" {
		if !staysInside(f, dir) {
			return nil, fmt.Errorf("cannot write the returned link %s: its target %q would lead elsewhere here", to, f.Link)
		}
		if r.links == nil {
			r.links = map[string]bool{}
		}
		r.links[filepath.Clean(to)] = true
		return nil, p.commit(os.Symlink(f.Link, p.temp))
	}
	mode := os.FileMode(0o666)
	switch {
	case f.Attrs != nil:
		mode = f.Attrs.Mode()
	case f.Exec:
		mode = 0o777
	}
	var err error
	if p.File, err = os.OpenFile(p.temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode); err != nil {
		return nil, err
	}
	return p, nil
}

// checkPath keeps a worker from writing through its own links. Their targets are checked for the place where
// they arrive, which a backup changes.
func (r *Receiver) checkPath(f shellcmd.File, to string) error {
	if slices.Contains(strings.Split(f.Name+"/"+f.Link, "/"), bundle.BackupDir) {
		return fmt.Errorf("cannot write the returned file %s: the name %s is reserved", to, bundle.BackupDir)
	}
	for dir := filepath.Dir(filepath.Clean(to)); len(r.links) > 0 && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if r.links[dir] {
			return fmt.Errorf("cannot write the returned file %s: %s was returned as a link", to, dir)
		}
	}
	return nil
}

// staysInside reports whether a link in dir leads to the returned file that its target names. The worker
// chose that target.
func staysInside(f shellcmd.File, dir string) bool {
	if path.IsAbs(f.Link) || f.Link != path.Clean(f.Link) || !filepath.IsLocal(path.Join(path.Dir(f.Name), f.Link)) {
		return false
	}
	for rest := f.Link + "/"; strings.HasPrefix(rest, "../"); rest, dir = rest[len("../"):], filepath.Dir(filepath.Clean(dir)) {
		if info, err := os.Lstat(filepath.Clean(dir)); err != nil || !info.IsDir() {
			return false
		}
	}
	return true
}

// pendingFile is a temporary file that Close renames into place.
type pendingFile struct {
	*os.File
	r        *Receiver
	temp, to string
	attrs    *shellcmd.Attrs
	saw      func(fs.FileInfo) bool
}

// Abort removes the incomplete file.
func (p *pendingFile) Abort() {
	_ = p.File.Close()
	_ = os.Remove(p.temp) // if this fails, the next transfer of the file removes it
}

func (p *pendingFile) Close() error {
	err := p.File.Close()
	if err == nil && p.attrs != nil {
		err = os.Chtimes(p.temp, time.Time{}, p.attrs.ModTime())
	}
	return p.commit(err)
}

// commit moves the temporary file into place, unless writing it has failed.
func (p *pendingFile) commit(err error) error {
	r, name := p.r, filepath.Clean(p.to)
	old, missing := os.Lstat(p.to)
	mayReplace := func() bool { return r.Existing == Replace || p.saw != nil && p.saw(old) }
	switch {
	case err != nil || missing != nil:
	case !r.written[name] && mayReplace():
	case disk.SameContent(p.temp, p.to):
	case r.written[name]:
		err = r.backUp(p.to, &r.repeated)
	default:
		err = r.backUp(p.to, &r.replaced)
	}
	if err == nil {
		err = os.Rename(p.temp, p.to)
	}
	if err != nil {
		_ = os.Remove(p.temp) // the mesh still has the data
		return err
	}
	if r.written == nil {
		r.written = map[string]bool{}
	}
	r.written[name] = true
	return nil
}

// backUp moves a file to the backup directory. A file outside r.Dir, or on another file system, gets one
// in its own directory.
func (r *Receiver) backUp(file string, counted *versions) (err error) {
	if r.backups == "" {
		r.backups = filepath.Join(bundle.BackupDir, time.Now().Format("20060102-150405"))
	}
	dir, base := filepath.Split(file)
	var backup string
	if name, _ := filepath.Rel(filepath.Clean(r.Dir), file); filepath.IsLocal(name) {
		backup, err = moveAside(file, filepath.Join(r.Dir, r.backups, name), counted.count)
	}
	if backup == "" {
		backup, err = moveAside(file, dir+filepath.Join(r.backups, base), counted.count)
	}
	if err != nil {
		return fmt.Errorf("backing up %s before it is replaced: %w", file, err)
	}
	if counted.count++; counted.count == 1 {
		counted.first, counted.backup = file, backup
	}
	return nil
}

// moveAside renames a file to a name that is free: to, or else to with a number from n on.
func moveAside(file, to string, n int) (string, error) {
	dir, base := filepath.Split(to)
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", err
	}
	for n = max(n, 1); ; n++ {
		if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return "", err
		}
		to = fmt.Sprintf("%s%s.%d", dir, base[:min(len(base), 240)], n+1)
	}
	if err := os.Rename(file, to); err != nil {
		return "", err
	}
	return to, nil
}

// Report prints a line for each reason for which versions were backed up.
func (r *Receiver) Report(w io.Writer) {
	describe := func(v versions) (first, where string) {
		if where = render.Printable(v.backup); v.count > 1 {
			where += fmt.Sprintf(", with %s", render.Count(v.count-1, "more backup"))
		}
		return render.Printable(v.first), where
	}
	if name, where := describe(r.replaced); r.replaced.count > 0 {
		fmt.Fprintf(w, "meshnode: note: a returned file replaced %s; the old version is now %s\n", name, where)
	}
	if name, where := describe(r.repeated); r.repeated.count > 0 {
		fmt.Fprintf(w, "meshnode: warning: several commands returned %s; it now has the last one's version, and an earlier one is %s\n"+
			"hint: commands work on copies, so give each its own output, as in {#}.out\n", name, where)
	}
}
