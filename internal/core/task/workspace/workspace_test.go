package workspace

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// slot runs commands in one Dir.
type slot struct {
	Dir
	t      *testing.T
	top    string
	source string
	files  []File
	runs   int
}

func newSlot(t *testing.T, files ...shellcmd.File) *slot {
	s := &slot{t: t, top: t.TempDir(), source: "first"}
	source, err := NewSource(filepath.Join(s.top, "source"))
	must(t, err)
	for _, f := range files {
		must(t, shellcmd.CreateFunc(source.Create).Copy(f, strings.NewReader("original")))
	}
	must(t, source.Save())
	source, err = ReadSource(filepath.Join(s.top, "source"), ".")
	must(t, err)
	s.files = source.Files
	t.Cleanup(s.Remove)
	return s
}

func (s *slot) open(owner string) {
	s.runs++
	must(s.t, s.Open(filepath.Join(s.top, fmt.Sprint(s.runs)), owner))
	must(s.t, s.Share(s.source, func() ([]File, error) { return s.files, nil }))
}

func (s *slot) run(owner, command string) string {
	s.t.Helper()
	s.open(owner)
	must(s.t, s.Seal())
	defer s.Reset()
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = s.Path()
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}

var (
	attrs  = shellcmd.NewAttrs(0o755, time.Unix(1e9, 0))
	inputs = []shellcmd.File{
		{Name: "dir", Folder: true, Attrs: attrs}, {Name: "dir/ref", Size: 8, Attrs: attrs}, {Name: "dir/link", Link: "ref"},
		{Name: "plain", Size: 8}, {Name: "empty", Folder: true, Attrs: attrs},
	}
)

func TestNoTaskAffectsTheNext(t *testing.T) {
	s := newSlot(t, inputs...)
	const describe = `ls -A . dir empty; ls -ld . dir dir/ref plain | cut -c1-10; cat dir/link plain; find dir empty ! -type l -mtime +1; find . -type f -links 2`
	want := s.run("key", describe)
	for _, command := range []string{
		"echo more >>dir/ref", "printf X | dd of=plain conv=notrunc", "rm -r dir", "chmod 600 dir/ref", "chmod 500 dir", "touch dir/new empty/.new",
		"cp -p dir/ref old; printf X | dd of=dir/ref conv=notrunc; touch -r old dir/ref", "ln plain other", "ln -sf ../plain dir/link",
		"mv dir moved; ln -s moved dir", "rmdir empty; touch empty", "touch dir", "chmod 000 .",
	} {
		s.run("key", command)
		if got := s.run("key", describe); got != want {
			t.Errorf("after %q, a task finds\n%s\nwant\n%s", command, got, want)
		}
	}
}

func TestOnlyChangedFilesAreCopiedAgain(t *testing.T) {
	s := newSlot(t, inputs...)
	if !filetree.TimesShowWrites(s.top) {
		needs.NotRun(t, "the temporary directory is in memory, where files are not reused")
	}
	copied := func(key, command string) time.Time {
		s.run(key, command)
		info, err := os.Lstat(filepath.Join(s.Path(), "dir/ref"))
		must(t, err)
		return disk.ChangeTime(info)
	}
	first := copied("key", "echo changed >plain; touch dir/new")
	if again := copied("key", "cat dir/ref"); !again.Equal(first) {
		t.Error("an untouched file was copied again")
	}
	if other := copied("another owner", "true"); other.Equal(first) {
		t.Error("a file was reused for another owner")
	}
}

func TestLinksAreNotFollowed(t *testing.T) {
	outside := t.TempDir()
	s := newSlot(t, shellcmd.File{Name: "a", Link: outside}, shellcmd.File{Name: "a/shared", Size: 8}, shellcmd.File{Name: "b", Link: outside})
	s.open("key")
	must(t, s.Add(shellcmd.File{Name: "b/own", Size: 3}, strings.NewReader("own")))
	if written, err := os.ReadDir(outside); err != nil || len(written) > 0 {
		t.Errorf("wrote %v through a link, %v", written, err)
	}
}

func TestChanges(t *testing.T) {
	s := newSlot(t, inputs...)
	s.open("key")
	must(t, s.Seal())
	cmd := exec.Command("sh", "-c", "echo >>plain; rm dir/ref; mkdir -p new/full hollow .cache; touch new/full/f returned .cache/x")
	cmd.Dir = s.Path()
	must(t, cmd.Run())
	changed, complete := s.Changed(map[string]bool{"returned": true}, 9)
	if _, all := s.Changed(nil, 2); all || !complete {
		t.Errorf("a list of two is complete: %v, and the whole one: %v", all, complete)
	}
	if got := fmt.Sprint(changed, s.Removed()); got != "[hollow new/full/f plain] [dir/ref]" {
		t.Errorf("the changes are %s", got)
	}
}

func TestOnlyTheContentTellsAnEditFromALink(t *testing.T) {
	for command, want := range map[string]bool{
		"ln $f .other": false, "chmod 755 $f": false,
		"cp -p $f .old; ln $f .other; printf X | dd of=$f conv=notrunc; touch -r .old $f": true,
	} {
		for _, name := range []string{"dir/ref", "own"} {
			s := newSlot(t, inputs...)
			s.open("key")
			must(t, s.Add(shellcmd.File{Name: "own", Size: 3, Attrs: attrs}, strings.NewReader("own")))
			must(t, s.Seal())
			cmd := exec.Command("sh", "-c", "f="+name+"; "+command)
			cmd.Dir = s.Path()
			must(t, cmd.Run())
			info, err := os.Lstat(s.local(name))
			must(t, err)
			if changed, _ := s.Changed(nil, 9); (len(changed) > 0) != want || s.Edited(name, info) != want {
				t.Errorf("after %q on %s, the changes are %q", command, name, changed)
			}
		}
	}
}

func TestTaggedCachesAreNoChanges(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command("sh", "-c", `mkdir -p p/.pytest_cache p/.results p/target; cd p
		touch .pytest_cache/CACHEDIR.TAG .pytest_cache/v .results/r target/CACHEDIR.TAG`)
	cmd.Dir = dir
	must(t, cmd.Run())
	if created, _ := Created(dir, 9); fmt.Sprint(created) != "[p/.results/r p/target/CACHEDIR.TAG]" {
		t.Errorf("the changes are %s", created)
	}
}

func TestCachesThatWereSentAreNoChanges(t *testing.T) {
	var files []shellcmd.File
	for _, name := range []string{".tool/CACHEDIR.TAG", ".tool/state", "p/.pytest_cache/v", "p/__pycache__/a.pyc", ".env", ".results/r"} {
		files = append(files, shellcmd.File{Name: name, Size: 8})
	}
	s := newSlot(t, files...)
	s.open("key")
	must(t, s.Seal())
	for _, f := range files {
		must(t, os.WriteFile(s.local(f.Name), []byte("new"), 0o600))
	}
	changed, _ := s.Changed(nil, 9)
	if fmt.Sprint(changed) != "[.env .results/r]" {
		t.Errorf("the changes are %s", changed)
	}
	for _, f := range files {
		if got := s.InCache(f.Name); got == slices.Contains(changed, f.Name) {
			t.Errorf("InCache(%q) = %v", f.Name, got)
		}
	}
}

func TestOrigin(t *testing.T) {
	s := newSlot(t, inputs...)
	s.open("key")
	must(t, s.Seal())
	must(t, os.Remove(s.local("dir/link")))
	must(t, os.Mkdir(s.local("dir/link"), 0o700))
	for name, want := range map[string]string{"dir/link": "0 ref", "dir/link/a/b": "2 ref", "dir/a": "1", ".git/a": "2", "root/a": "1"} {
		added, was := s.Origin(name, func(name string) bool { return name == "root" })
		got := fmt.Sprint(added)
		if was != nil {
			got += " " + string(was.Link)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestInputOutOfReachIsNotRemoved(t *testing.T) {
	s := newSlot(t, inputs...)
	s.open("key")
	must(t, s.Seal())
	dir := filepath.Join(s.Path(), "dir")
	must(t, os.Rename(dir, dir+"-real"))
	must(t, os.Symlink("dir", dir)) // unlike chmod, a loop stops root too
	if removed := s.Removed(); len(removed) > 0 {
		t.Errorf("removed %q", removed)
	}
}
