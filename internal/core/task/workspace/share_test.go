package workspace

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// store adds a text to a claim, and reports whether it had to be written.
func store(t *testing.T, claim *Claim, text string) (path string, written bool) {
	t.Helper()
	path, mustWrite := claim.Add(text)
	if mustWrite {
		must(t, os.WriteFile(claim.Draft(text), []byte(text), 0o600))
		must(t, claim.Store(text))
	}
	return path, mustWrite
}

func newClaim(t *testing.T, contents *Contents, owner string) *Claim {
	claim, err := contents.Claim(owner)
	must(t, err)
	return claim
}

func TestContentsAreSharedByOneOwner(t *testing.T) {
	dir := t.TempDir()
	contents := NewContents(dir)
	first, second, foreign := newClaim(t, contents, "ann"), newClaim(t, contents, "ann"), newClaim(t, contents, "bob")

	first.Add("text")
	must(t, os.WriteFile(first.Draft("text"), []byte("te"), 0o600))
	path, written := store(t, second, "text")
	if !written {
		t.Error("half a file passed as whole")
	}
	must(t, first.Store("text")) // it comes too late
	if _, written := store(t, first, "text"); written {
		t.Error("a content was written twice")
	}
	if other, written := store(t, foreign, "text"); !written || other == path {
		t.Error("another owner got the file")
	}

	second.Release()
	foreign.Release()
	if text, err := os.ReadFile(path); string(text) != "text" {
		t.Errorf("a claimed file has %q, %v", text, err)
	}
	first.Release()
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v remain", left)
	}
}

// describeTree returns what a task can notice of its files.
func describeTree(t *testing.T, dir string) map[string]string {
	tree := map[string]string{}
	must(t, filepath.Walk(dir, func(local string, info fs.FileInfo, err error) error {
		must(t, err)
		text, _ := os.Readlink(local)
		if info.Mode().IsRegular() {
			content, err := os.ReadFile(local)
			must(t, err)
			text = string(content)
		}
		if info.ModTime().Unix() < 10 { // the others are those of the copy
			text += fmt.Sprint(" at ", info.ModTime().Unix())
		}
		tree[local[len(dir):]] = info.Mode().String() + " " + text
		return nil
	}))
	return tree
}

func TestKeptDirEqualsAFreshOne(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	names := []string{"a", "a/a", "a/b", "a/b/c", "a-b", "b", "b/a", "c"}
	vandalism := []string{
		"true", "true", "rm -r $f", "chmod 750 $f", "ln $f other", "mv $f x; mv c $f", "mkdir -p $f/new", "rm -r $f; ln -s c $f",
		"cp -p $f old; printf X | dd of=$f conv=notrunc; touch -r old $f",
	}
	s := newSlot(t)
	claim := newClaim(t, NewContents(filepath.Join(s.top, "contents")), "ann")
	set := map[string]File{}
	for round := range 40 {
		for range r.IntN(4) {
			s.source = fmt.Sprint(round)
			f := File{Name: names[r.IntN(len(names))]}
			if r.IntN(4) > 0 {
				f.Attrs = shellcmd.NewAttrs([]fs.FileMode{0o555, 0o755}[r.IntN(2)], time.Unix(r.Int64N(2), 0))
			}
			switch r.IntN(6) {
			case 0:
				delete(set, f.Name)
				continue
			case 1:
				f.Folder = true
			case 2:
				f.Link = "c"
			default:
				f.Path, _ = store(t, claim, fmt.Sprint(r.IntN(3)))
			}
			set[f.Name] = f
		}
		s.files = nil
		for _, f := range set {
			s.files = append(s.files, f)
		}

		fresh := &slot{t: t, top: t.TempDir(), files: s.files}
		fresh.open("")
		s.open("ann")
		must(t, fresh.Seal())
		must(t, s.Seal())
		if got, want := describeTree(t, s.Path()), describeTree(t, fresh.Path()); !maps.Equal(got, want) {
			t.Fatalf("round %d: got\n%q\nwant\n%q", round, got, want)
		}
		fresh.Remove()
		s.Reset()
		s.run("ann", fmt.Sprintf("f=%s; %s; true", names[r.IntN(len(names))], vandalism[r.IntN(len(vandalism))]))
	}
}

func TestAnotherSetWritesOnlyTheDifference(t *testing.T) {
	s := newSlot(t)
	if !filetree.TimesShowWrites(s.top) {
		needs.NotRun(t, "the temporary directory is in memory, where files are not reused")
	}
	claim := newClaim(t, NewContents(filepath.Join(s.top, "contents")), "ann")
	run := func(edited string) filetree.Stamp {
		s.source, s.files = edited, nil
		for name, text := range map[string]string{"dir/same": "same", "dir/edited": edited} {
			path, _ := store(t, claim, text)
			s.files = append(s.files, File{Name: name, Attrs: attrs, Path: path})
		}
		if got := s.run("ann", "cat dir/edited; find . -type f -links +1; cd dir; seq 1000 1400 | xargs touch"); got != edited {
			t.Errorf("the task printed %q, want %q", got, edited)
		}
		info, err := os.Lstat(s.local("dir/same"))
		must(t, err)
		return filetree.StampOf(info)
	}
	if first := run("old"); run("new") != first {
		t.Error("an unchanged file was copied again")
	}
}

func TestFailedUpdateIsNotReused(t *testing.T) {
	s := newSlot(t, inputs...)
	const describe = "find . | sort; cat plain"
	want := s.run("ann", describe)

	must(t, s.Open(filepath.Join(s.top, "failing"), "ann"))
	unreadable := []File{{Name: "plain", Path: filepath.Join(s.top, "missing")}}
	if s.Share("second", func() ([]File, error) { return unreadable, nil }) == nil {
		t.Fatal("copied a missing file")
	}
	s.Reset()
	if got := s.run("ann", describe); got != want {
		t.Errorf("the next task finds %q, want %q", got, want)
	}
}
