package credfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// A repository is sent with all its objects. The scan therefore covers more than its branches: amended commits, stashes,
// and files that were staged and then taken back.

// checkHistory returns why the repository in a directory stays behind, or "". That includes its submodules.
func checkHistory(dir string) string {
	switch found, err := repository(dir).findCredential(); {
	case errors.Is(err, exec.ErrNotFound):
		return "cannot be checked for credentials without git"
	case err != nil:
		return fmt.Sprintf("cannot be checked for credentials (%v)", err)
	case found.Name != "":
		return fmt.Sprintf("has held %q", found.Name)
	case found.Object != "":
		return "has held a credential in the blob " + found.Object
	}
	return checkModules(filepath.Join(dir, "modules"))
}

// checkModules is checkHistory for the repositories below a directory. The name of a submodule may have slashes.
func checkModules(dir string) string {
	entries, _ := os.ReadDir(dir) // most repositories have none
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		below, check := filepath.Join(dir, e.Name()), checkModules
		if repository(below).hasObjects() {
			check = checkHistory
		}
		if reason := check(below); reason != "" {
			return reason
		}
	}
	return ""
}

// finding is a credential in a history. The zero value means a clean history.
type finding struct {
	Object string // as long as this exists, the finding holds
	Name   string // "" for a blob that is in no tree
}

// findCredential scans the objects that earlier scans have not seen.
func (r repository) findCredential() (finding, error) {
	if !r.hasObjects() {
		return finding{}, nil
	}
	all, err := r.ids()
	if err != nil {
		return finding{}, err
	}
	cache := openCache(string(r))
	if slices.Contains(all, cache.Found.Object) {
		return cache.Found, nil
	}
	unseen := slices.DeleteFunc(slices.Clone(all), cache.isClean)
	if len(unseen) == 0 {
		return finding{}, nil
	}

	s := &historyScan{repository: r, names: map[string][]string{}, isWorthReading: map[string]bool{}}
	if err := s.run(unseen); err != nil {
		return finding{}, err
	}
	cache.record(all, s.found)
	return s.found, nil
}

// historyScan looks for a credential among some objects.
type historyScan struct {
	repository
	// names has the blobs that those trees and the index refer to, with the names under which they may be credentials.
	names          map[string][]string
	isWorthReading map[string]bool // by name
	found          finding
}

func (s *historyScan) run(ids []string) error {
	objects, err := s.describe(ids)
	if err != nil {
		return err
	}
	trees := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return objects[id].kind != "tree" })
	if err := s.collectNames(trees); err != nil || s.found != (finding{}) {
		return err
	}

	maps.DeleteFunc(objects, func(id string, o object) bool {
		_, isNamed := s.names[id]
		return isNamed || o.kind != "blob"
	})
	var suspects []string
	for id, names := range s.names {
		if len(names) > 0 {
			suspects = append(suspects, id)
		}
	}
	named, err := s.describe(suspects) // a new tree may give an old blob another name
	if err != nil {
		return err
	}
	maps.Copy(objects, named)
	maps.DeleteFunc(objects, func(_ string, o object) bool { return o.kind != "blob" || !isSmall(o.size) })
	return s.read(slices.Sorted(maps.Keys(objects)), s.checkBlob)
}

// collectNames fills s.names.
func (s *historyScan) collectNames(trees []string) error {
	staged, err := s.staged()
	if err != nil {
		return err
	}
	for _, e := range staged {
		s.addName(e)
	}

	var malformed error
	err = s.read(trees, func(id string, content []byte) {
		entries, err := parseTree(content, len(id)/2)
		malformed = cmp.Or(malformed, err)
		for _, e := range entries {
			if !e.isDir {
				s.addName(e)
			} else if slices.Contains(credentialDirs, e.name) {
				s.found = finding{Object: id, Name: e.name}
			}
		}
	})
	return cmp.Or(err, malformed)
}

func (s *historyScan) addName(e namedObject) {
	isWorthReading, isKnown := s.isWorthReading[e.name]
	if !isKnown {
		isWorthReading = needsContent(e.name)
		s.isWorthReading[e.name] = isWorthReading
	}
	names := s.names[e.id]
	if isWorthReading && !slices.Contains(names, e.name) {
		names = append(names, e.name)
	}
	s.names[e.id] = names
}

// needsContent reports whether a small file of the given name is a credential, or would be read in order to tell.
func needsContent(name string) bool {
	isRead := false
	f := file{name: name, isSmall: true, text: func() string {
		isRead = true
		return ""
	}}
	return f.isEvident() || isRead || f.mayBeNamelessCredential()
}

func (s *historyScan) checkBlob(id string, content []byte) {
	if s.found != (finding{}) {
		return
	}
	f := file{isSmall: true, text: func() string { return decode(content) }}
	if len(s.names[id]) == 0 && f.hasCredentialContent() {
		s.found = finding{Object: id}
	}
	for _, f.name = range s.names[id] {
		if f.isEvident() || f.mayBeNamelessCredential() && f.hasCredentialContent() {
			s.found = finding{Object: id, Name: f.name}
		}
	}
}
