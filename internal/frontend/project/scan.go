package project

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/frontend/gitignore"
	"github.com/meshnode/meshnode/protocol"
)

// ignoreRules apply to the entries of one directory.
type ignoreRules struct {
	git *gitignore.Rules // nil if Git ignores the whole directory
	own *gitignore.Rules // those of IgnoreFile
}

func (r ignoreRules) gitIgnores(e Entry) bool {
	return r.git == nil || e.Name == GitDir || r.git.Ignores(e.Name, e.IsDir())
}

func (r ignoreRules) enter(e Entry) (inner ignoreRules, err error) {
	if inner.own, err = r.own.Enter(e.Name); err != nil || r.gitIgnores(e) {
		return inner, err
	}
	inner.git, err = r.git.Enter(e.Name)
	return inner, err
}

// scan fills a selection. It is the filter that decides which directories filetree reads.
type scan struct {
	*Selection
	strictUmask bool                   // a mode singles out no entry; see hasStrictUmask
	rules       map[string]ignoreRules // by the names of the directories that are sent
	dirs        map[string]directory   // likewise, without the top
	entries     int                    // those that are sent
	err         error                  // why the filter has stopped
}

// run selects from the entries of the project's own directory, and lists its subdirectories.
func (s *scan) run(top []Entry) error {
	root, err := os.OpenRoot(s.Dir)
	if err != nil {
		return err
	}
	defer root.Close()

	for _, e := range top {
		if s.decide(e.Name, e) == filetree.Descend {
			_, err = filetree.ScanInfo(root, e.Name, 0, s.filter)
		}
		if err := cmp.Or(s.err, err); err != nil {
			return err
		}
	}
	return nil
}

// filter records an entry in its directory, whether or not it is sent.
func (s *scan) filter(found filetree.Entry, info fs.FileInfo) filetree.Verdict {
	parent := path.Dir(found.Name)
	if parent == "." { // run has decided
		return filetree.Descend
	}
	e := newEntry(s.Dir+"/"+parent, found, info)
	d := s.dirs[parent]
	d.entries = append(d.entries, e)
	s.dirs[parent] = d
	return s.decide(found.Name, e)
}

// decide adds an entry to the selection, or omits it. It returns Descend for a directory that is sent.
func (s *scan) decide(name string, e Entry) filetree.Verdict {
	rules := s.rules[path.Dir(name)]
	role := gitRoleOf(name)
	isCache := e.Name == "__pycache__" && rules.gitIgnores(e)
	isBookkeeping := s.omitted[name] || e.Name == BackupDir
	if isCache || isBookkeeping || role == gitUnknown {
		s.omitted[name] = true
		return filetree.Skip
	}
	if role != notInGit { // a repository with gaps would be corrupt, so no other rule applies
		s.HasHistory = true
	} else if reason := s.reasonToOmit(name, e, rules); reason != "" {
		s.omitted[name] = true
		s.Reasons[name] = reason
		return filetree.Skip
	}

	if s.entries++; s.entries > fileset.MaxEntries {
		s.err = fmt.Errorf("the project has more than %d files; list those that it does not need in %s", fileset.MaxEntries, IgnoreFile)
		return filetree.Stop
	}
	if !e.IsDir() {
		s.addFile(name, e.Info, role)
		return filetree.Skip
	}
	if s.rules[name], s.err = rules.enter(e); s.err != nil {
		return filetree.Stop
	}
	s.dirs[name] = directory{info: e.Info}
	return filetree.Descend
}

// reasonToOmit returns "" for an entry that is sent.
func (s *scan) reasonToOmit(name string, e Entry, rules ignoreRules) protocol.OmissionKind {
	local, info := filepath.Join(s.Dir, name), e.Info
	isIgnored := rules.gitIgnores(e)
	switch {
	case rules.own.Ignores(e.Name, e.IsDir()):
		return protocol.OmitExcluded
	case e.Name == GitDir && !s.All:
		return protocol.OmitHistory
	case info == nil:
	case e.Name == GitDir && !info.IsDir(): // it only refers to a repository
	case info.IsDir() && IsEnvironment(local):
		return protocol.OmitEnvironment
	case info.IsDir() && isNodeDir(local):
		return protocol.OmitNode
	case credfile.IsEvident(local, info), (s.All || !isIgnored) && s.withholds(name, e):
		return protocol.OmitCredentials
	case e.Name == GitDir:
	case isIgnored && credfile.IsOwnerOnly(info) && !s.strictUmask:
		return protocol.OmitOwnerOnly
	}
	if isIgnored && !s.All {
		return protocol.OmitIgnored
	}
	return ""
}

// withholds reports whether an entry that would be sent is a credential, or a history with one.
func (s *scan) withholds(name string, e Entry) bool {
	local := filepath.Join(s.Dir, name)
	if e.Type == fs.ModeSymlink && isBelow(Physical(local), s.Dir) { // its target is judged by itself
		return false
	}
	reason := credfile.Reason(local, e.Info)
	if reason != "" && e.Name == GitDir {
		s.Notes = append(s.Notes, fmt.Sprintf("%[1]s is left out, because it %[2]s (--file %[1]s sends it)", name, reason))
	}
	return reason != ""
}

// addFile counts an entry, whose info is that of an Entry.
func (s *scan) addFile(name string, info fs.FileInfo, role gitRole) {
	if info == nil || !info.Mode().IsRegular() {
		return
	}
	top, _, _ := strings.Cut(name, "/")
	s.Size += info.Size()
	s.sizes[top] += info.Size()
	if role == notInGit { // even git status rewrites the others
		s.Files = append(s.Files, name)
	}
}
