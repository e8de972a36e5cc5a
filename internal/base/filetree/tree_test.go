package filetree

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tempDir is like t.TempDir for a tree with read-only directories.
func tempDir(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "tree")
	must(t, os.Mkdir(dir, 0o700))
	t.Cleanup(func() { _ = RemoveAll(dir) }) // otherwise TempDir reports it
	return dir
}

func keepAll(Entry) Verdict { return Keep }

func scan(t *testing.T, dir string, limit int, filter func(Entry) Verdict) (Listing, error) {
	root, err := os.OpenRoot(dir)
	must(t, err)
	defer root.Close()
	return Scan(root, ".", limit, filter)
}

// plainCopy reads a whole tree without this package.
func plainCopy(t *testing.T, dir string) map[string]string {
	tree := map[string]string{}
	must(t, filepath.Walk(dir, func(local string, info fs.FileInfo, err error) error {
		must(t, err)
		text := info.Mode().String()
		if target, err := os.Readlink(local); err == nil {
			text = "-> " + target
		} else if !info.IsDir() {
			content, err := os.ReadFile(local)
			must(t, err)
			text += fmt.Sprintf(" %d %q", info.ModTime().UnixNano(), content)
		}
		tree[local[len(dir):]] = text
		return nil
	}))
	return tree
}

// mutate makes one random change. Those that the tree does not allow just fail.
func mutate(r *rand.Rand, root *os.Root) {
	pick := func() string {
		parts := make([]string, 1+r.IntN(2)*r.IntN(3))
		for i := range parts {
			parts[i] = []string{"a", "b", "a-b", "-"}[r.IntN(4)]
		}
		return strings.Join(parts, "/")
	}
	name := pick()
	info, err := root.Stat(name)
	isFile := err == nil && info.Mode().IsRegular()
	switch r.IntN(9) {
	case 0, 1:
		_ = root.WriteFile(name, fmt.Append(nil, 100+r.IntN(900)), 0o644)
	case 2:
		_ = root.RemoveAll(name)
		_ = root.MkdirAll(name, 0o755)
	case 3:
		_ = root.RemoveAll(name)
		_ = root.Symlink(pick(), name)
	case 4:
		_ = root.RemoveAll(name)
	case 5:
		_ = root.Rename(name, pick())
	case 6:
		_ = root.Chmod(name, []fs.FileMode{0o500, 0o555, 0o700, 0o751}[r.IntN(4)])
	case 7:
		_ = root.Chtimes(name, time.Time{}, time.Unix(r.Int64N(3), 0))
	case 8:
		if isFile { // an edit that keeps the size and the time
			_ = root.WriteFile(name, fmt.Append(nil, 100+r.IntN(900)), 0o644)
			_ = root.Chtimes(name, time.Time{}, info.ModTime())
		}
	}
}

func TestAppliedDifferenceEqualsAPlainCopy(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r, from, to := rand.New(rand.NewPCG(seed, 0)), tempDir(t), tempDir(t)
			root, err := os.OpenRoot(from)
			must(t, err)
			defer root.Close()
			before, err := scan(t, to, 1, keepAll)
			must(t, err)

			for round := range 25 {
				for range 12 {
					mutate(r, root)
				}
				now, err := scan(t, from, 1000, keepAll)
				must(t, err)
				for i, e := range now {
					e.Stamp.AwaitSettled()
					if byContent := seed%2 == 1; byContent && e.Mode.IsRegular() {
						content, err := root.ReadFile(e.Name)
						must(t, err)
						now[i].Content = fmt.Sprint(sha256.Sum256(content))
					}
				}
				again := slices.Clone(now) // Apply replaces the stamps
				if changes := Diff(now, again); len(changes) > 0 {
					t.Fatalf("round %d: %q differs from itself", round, changes[0].name())
				}

				must(t, Apply(to, Diff(before, again), func(e *Entry) Content { return Content{Path: filepath.Join(from, e.Name)} }))
				if got, want := plainCopy(t, to), plainCopy(t, from); !maps.Equal(got, want) {
					t.Fatalf("round %d: got\n%q\nwant\n%q", round, got, want)
				}
				before = now
			}
		})
	}
}

func TestScan(t *testing.T) {
	dir := tempDir(t)
	for _, name := range []string{"gone/x", "passed/x", "piped/x", "skipped/x", "swapped/x", "vanishes"} {
		must(t, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	must(t, os.Symlink("passed", filepath.Join(dir, "link")))
	listing, err := scan(t, dir, 100, func(e Entry) Verdict {
		local := filepath.Join(dir, e.Name)
		switch e.Name {
		case ".", "passed":
			return Descend
		case "skipped":
			return Skip
		case "gone":
			must(t, errors.Join(os.RemoveAll(local), os.Remove(filepath.Join(dir, "vanishes"))))
		case "piped":
			must(t, errors.Join(os.RemoveAll(local), syscall.Mkfifo(local, 0o600)))
		case "swapped":
			must(t, errors.Join(os.RemoveAll(local), os.Symlink("passed", local)))
		}
		return Keep
	})
	var names []string
	for _, e := range listing {
		names = append(names, e.Name)
	}
	if got := fmt.Sprint(names); err != nil || got != "[gone link passed/x piped swapped]" {
		t.Errorf("listed %s, %v", got, err)
	}
	if listing, err := scan(t, dir, 2, keepAll); len(listing) != 2 || !errors.Is(err, ErrTooMany) {
		t.Errorf("with a limit of 2, listed %d entries, %v", len(listing), err)
	}
}

func TestApplyRefuses(t *testing.T) {
	dir, outside := tempDir(t), tempDir(t)
	moved := filepath.Join(t.TempDir(), "moved")
	must(t, errors.Join(os.WriteFile(dir+"/readme", []byte("kept"), 0o600), os.WriteFile(moved, nil, 0o600), os.Symlink(outside, dir+"/link")))
	if err := os.Link(dir+"/readme", dir+"/README"); !errors.Is(err, fs.ErrExist) { // as a disk that ignores case shows it
		must(t, err)
	}
	before := plainCopy(t, dir)

	for _, c := range []struct {
		entry   Entry
		content Content
		want    string
	}{
		{Entry{Name: "README"}, Content{Path: moved}, `takes "readme" and "README" for one name`},
		{Entry{Name: "README"}, Content{Path: moved, Move: true}, "for one name"},
		{Entry{Name: "README", Mode: fs.ModeDir}, Content{}, "for one name"},
		{Entry{Name: "link/file"}, Content{Path: moved}, "not a directory"},
		{Entry{Name: "../file"}, Content{Path: moved}, "invalid file name"},
	} {
		err := Apply(dir, []Change{{New: &c.entry}}, func(*Entry) Content { return c.content })
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.entry.Name, err, c.want)
		}
	}
	if !maps.Equal(plainCopy(t, dir), before) || len(plainCopy(t, outside)) > 1 {
		t.Error("a refused change has had an effect")
	}
}
