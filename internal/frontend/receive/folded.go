package receive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// A worker may return two names that are one on this disk, such as X.txt and x.txt. The first keeps its place, and
// the other fails.

// foldedDir starts the names of the directories among the backups that hold those others.
const foldedDir = "folded-"

// claim reserves a path and its parents. It returns a *filetree.FoldError if one of them would lead to an entry
// that was returned under another name.
func (r *Receiver) claim(to string) error {
	to = filepath.Clean(to)
	if parent := filepath.Dir(to); parent != to && parent != filepath.Clean(r.Dir) {
		if err := r.claim(parent); err != nil {
			return err
		}
	}

	err := r.names.Add(to)
	if fold, ok := errors.AsType[*filetree.FoldError](err); ok {
		if _, gone := r.lstat(fold.Other); errors.Is(gone, fs.ErrNotExist) {
			r.names.Remove(fold.Other)
			return r.names.Add(to)
		}
	}
	return err
}

// wasRespelled reports whether a removed path leads to an entry that was returned under another name, as after
// "mv readme README".
func (r *Receiver) wasRespelled(name string) bool {
	_, folded := errors.AsType[*filetree.FoldError](r.names.Check(name))
	return folded
}

// hasOtherSpelling reports whether an existing entry is listed in its directory under another name.
func (r *Receiver) hasOtherSpelling(name string) bool {
	dir, base := filepath.Split(name)
	listed, known := r.listings[dir]
	if !known {
		entries, _ := os.ReadDir(dir + ".") // a failure only causes backups
		for _, e := range entries {
			listed = append(listed, e.Name())
		}
		if r.listings == nil {
			r.listings = map[string][]string{}
		}
		r.listings[dir] = listed
	}
	_, found := slices.BinarySearch(listed, base)
	return !found
}

// createFolded is like create for an entry that claim has refused. It counts as a failure, but keeps the content.
func (r *Receiver) createFolded(f shellcmd.File, to string, fold *filetree.FoldError) (*pendingFile, error) {
	number := slices.Index(r.folded, fold.Path)
	isFirst := number < 0
	if isFirst {
		number = len(r.folded)
		r.folded = append(r.folded, fold.Path)
	}
	aside := filepath.Join(r.Dir, r.backupDir(), foldedDir+strconv.Itoa(number+1))
	if isFirst {
		_ = r.postpone(fold.Path, fmt.Errorf("%w; the first of those is below %s", fold, aside)) // it returns only a full disk
	}
	return r.openAside(f, to, aside)
}
