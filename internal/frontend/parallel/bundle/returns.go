package bundle

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// addReturns lists the files that the command returns in e, and records where they go.
func (p *Packed) addReturns(e *shellcmd.Command, l *Layout, list *listing) error {
	for _, r := range l.Returns {
		name, local := list.name(r.Remote), strings.TrimRight(r.Local, "/")
		switch old, known := p.returns[name]; {
		case known && path.Clean(old) != path.Clean(local):
			return fmt.Errorf("--return: the command would see %q and %q under one name", old, local)
		case p.returns == nil:
			p.returns = map[string]string{}
			fallthrough
		case !known:
			p.returns[name], e.Returns = local, append(e.Returns, name)
		}
	}
	return nil
}

// outputDirs returns the directories of returned files that exist on the caller's machine, so that
// the command finds them as it would there. A directory that the command creates with a plain mkdir
// is left out, because mkdir would fail.
func outputDirs(e *shellcmd.Command, l *Layout, list *listing) []shellcmd.File {
	if path.IsAbs(e.Dir) {
		return nil
	}
	var dirs []shellcmd.File
	for _, r := range l.Returns {
		local, remote := path.Dir(r.Local), path.Dir(r.Remote)
		for ; remote != "." && path.Base(remote) != ".."; local, remote = path.Dir(local), path.Dir(remote) {
			if info, err := os.Stat(local); err != nil || !info.IsDir() || makesDir(e.Command, remote) {
				continue
			}
			if _, known := list.entries[list.name(remote)]; !known {
				list.entries[list.name(remote)] = entry{}
				dirs = append(dirs, shellcmd.File{Name: list.name(remote), Folder: true})
			}
			break
		}
	}
	return dirs
}

// makesDir reports whether a command runs mkdir without options on dir or one of its parents.
func makesDir(command, dir string) bool {
	for _, rest := range strings.Split(command, "mkdir ")[1:] {
		if end := strings.IndexAny(rest, ";&|)\n"); end >= 0 {
			rest = rest[:end]
		}
		args := strings.Fields(rest)
		if len(args) > 0 && !strings.HasPrefix(args[0], "-") && slices.ContainsFunc(args, func(arg string) bool {
			return strings.HasPrefix(dir+"/", path.Clean(strings.Trim(arg, `'"`))+"/")
		}) {
			return true
		}
	}
	return false
}

// Receive opens the local destination of a file that the command returned. It rejects files that
// were not requested.
func (p *Packed) Receive(f shellcmd.File) (io.WriteCloser, error) {
	for name := f.Name; name != "."; name = path.Dir(name) {
		if local, ok := p.returns[name]; ok {
			return Receive(f, filepath.FromSlash(local+f.Name[len(name):]))
		}
	}
	return nil, fmt.Errorf("a worker returned %q, which was not requested", f.Name)
}

// Receive creates a returned directory, or opens a returned file, at the local path to. The file
// appears when it is closed, with its modification time and with its mode less the umask.
func Receive(f shellcmd.File, to string) (io.WriteCloser, error) {
	if f.Folder {
		return nil, os.MkdirAll(to, 0o777)
	}
	if info, err := os.Lstat(to); err == nil && info.IsDir() {
		return nil, fmt.Errorf("cannot write the returned file %s: it is a directory here", to)
	}
	dir, base := filepath.Split(to)
	if err := os.MkdirAll(dir+".", 0o777); err != nil {
		return nil, err
	}
	mode := os.FileMode(0o666)
	switch {
	case f.Attrs != nil:
		mode = f.Attrs.Mode()
	case f.Exec:
		mode = 0o777
	}
	sum := sha256.Sum256([]byte(base)) // base itself may already have the maximum length
	temp := fmt.Sprintf("%s.meshnode-%x.tmp", dir, sum[:8])
	_ = os.Remove(temp) // an interrupted run may have left one; OpenFile reports if it remains
	w, err := os.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return nil, err
	}
	return &pendingFile{w, to, f.Attrs}, nil
}

// pendingFile is a temporary file that Close renames into place.
type pendingFile struct {
	*os.File
	path  string
	attrs *shellcmd.Attrs
}

// Abort removes the incomplete file.
func (p *pendingFile) Abort() {
	_ = p.File.Close()
	_ = os.Remove(p.Name()) // if this fails, the next transfer of the file removes it
}

func (p *pendingFile) Close() error {
	err := p.File.Close()
	if err == nil && p.attrs != nil {
		err = os.Chtimes(p.Name(), time.Time{}, p.attrs.ModTime())
	}
	if err == nil {
		err = os.Rename(p.Name(), p.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(p.Name()))
	}
	return nil
}
