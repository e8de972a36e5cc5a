package filetree

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// FoldError reports two paths that a disk takes for one, because it ignores case or Unicode form.
type FoldError struct{ Path, Other string }

func (e *FoldError) Error() string {
	format := "%q and %q are one name on this disk, which ignores case"
	if !strings.EqualFold(e.Path, e.Other) { // they may look alike
		format = "%+q and %+q are one name on this disk, which ignores Unicode form"
	}
	return fmt.Sprintf(format, e.Path, e.Other)
}

// Names is a set of local paths that are distinct on their disks. The zero value is empty. It is not safe for
// concurrent use.
//
// Disks differ in what they fold, and so may the directories of one disk. Names therefore tries out any two
// paths that look alike, in a temporary directory.
type Names struct {
	// Folds replaces that trial in tests.
	Folds func(a, b string) bool

	alike      map[string][]string // by FoldKey
	foldsASCII map[string]bool     // by directory, once it is known
}

// Add adds a path, which need not exist. It fails like Check.
func (n *Names) Add(path string) error {
	path = filepath.Clean(path)
	key := FoldKey(path)
	if slices.Contains(n.alike[key], path) {
		return nil
	}
	if err := n.Check(path); err != nil {
		return err
	}

	if n.alike == nil {
		n.alike = map[string][]string{}
	}
	n.alike[key] = append(n.alike[key], path)
	return nil
}

// Remove removes a path, if the set has it.
func (n *Names) Remove(path string) {
	path = filepath.Clean(path)
	if key := FoldKey(path); n.alike[key] != nil {
		n.alike[key] = slices.DeleteFunc(n.alike[key], func(other string) bool { return other == path })
	}
}

// Check returns a *FoldError if the disk takes a path for another one of the set, and any other error if it
// cannot tell.
func (n *Names) Check(path string) error {
	path = filepath.Clean(path)
	for _, other := range n.alike[FoldKey(path)] {
		if other == path {
			continue
		}
		folded, err := n.AreOne(path, other)
		if err != nil {
			return fmt.Errorf("checking whether the disk tells %q from %q: %w", path, other, err)
		}
		if folded {
			return &FoldError{Path: path, Other: other}
		}
	}
	return nil
}

// AreOne reports whether two different clean paths lead to one entry.
func (n *Names) AreOne(a, b string) (bool, error) {
	if n.Folds != nil {
		return n.Folds(a, b), nil
	}
	dir, _ := filepath.Split(a)
	for dir != "" && (!strings.HasPrefix(b, dir) || !isDirectory(dir)) {
		dir, _ = filepath.Split(dir[:len(dir)-1])
	}
	a, b = a[len(dir):], b[len(dir):]
	if !filepath.IsLocal(a) || !filepath.IsLocal(b) {
		return false, nil
	}

	// In one directory, all ASCII letters behave alike. That spares a large tree most trials.
	onlyASCII := isASCII(a) && isASCII(b)
	if folded, known := n.foldsASCII[dir]; known && onlyASCII {
		return folded, nil
	}
	folded, err := tryFold(dir+".", a, b)
	if err == nil && onlyASCII {
		if n.foldsASCII == nil {
			n.foldsASCII = map[string]bool{}
		}
		n.foldsASCII[dir] = folded
	}
	return folded, err
}

// tryFold creates the relative path a in a new directory, which inherits the rules of dir, and looks for b.
func tryFold(dir, a, b string) (bool, error) {
	trial, err := os.MkdirTemp(dir, ".meshnode-*.tmp")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(trial)

	if err := os.MkdirAll(trial+"/"+a, 0o700); err != nil {
		return false, err
	}
	_, err = os.Lstat(trial + "/" + b)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// FoldKey is equal for paths that some disk folds, and for a few others.
func FoldKey(path string) string {
	if isASCII(path) {
		return strings.ToLower(path)
	}
	key := strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) { // HFS+ ignores joiners and marks of direction
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, norm.NFKD.String(path))
	return strings.ReplaceAll(key, "ß", "ss")
}
