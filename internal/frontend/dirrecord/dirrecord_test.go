package dirrecord

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/protocol"
)

var first, second = protocol.JobID([]byte("first")), protocol.JobID([]byte("second"))

func newDir(t *testing.T) Dir {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	return Of(t.TempDir())
}

// write writes a file, and returns its version.
func write(t *testing.T, d Dir, key, text string) Version {
	t.Helper()
	_ = os.Remove(d.Path(key)) // so that the stamp changes at once
	if err := os.WriteFile(d.Path(key), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	sum := NewSum()
	sum.Write([]byte(text))
	info, _ := os.Lstat(d.Path(key))
	stamp := filetree.StampOf(info)
	stamp.Modified-- // a returned file has an earlier time
	return Version{Stamp: stamp, Sum: sum.Sum32()}
}

func TestOnlyChangesSinceTheNearestFetchOverride(t *testing.T) {
	d := newDir(t)
	d.NoteSent(second, Follows{After: []protocol.CID{first}}, nil)
	d.NoteFetched(first, Versions{"old": write(t, d, "old", "1"), "twice": write(t, d, "twice", "1"), "back": {Removed: true}})
	d.NoteFetched(second, Versions{"twice": write(t, d, "twice", "2"), "saved": write(t, d, "saved", "2")})
	d.NoteFetched(second, Versions{"edited": write(t, d, "edited", "2"), "unsent": write(t, d, "unsent", "2")})
	d.NoteFetched(second, Versions{"model": write(t, d, "model", "2")})
	d.NoteFetched(protocol.JobID([]byte("unrelated")), Versions{"model": write(t, d, "model", "4")})
	write(t, d, "saved", "2")
	for _, key := range []string{"old", "back", "edited", "unsent", "own"} {
		write(t, d, key, "3")
	}

	inputs := Inputs{"old": {}, "twice": {}, "back": {}, "saved": {}, "edited": {}, "own": {}, "model": {}}
	want := protocol.Overrides{{Job: second, Paths: []string{"edited"}}, {Job: first, Paths: []string{"back", "old"}}}
	if got := d.Compare([]protocol.CID{second}, inputs, nil).Overrides; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := Of(t.TempDir()).Compare([]protocol.CID{second}, inputs, nil).Overrides; got != nil {
		t.Errorf("another directory got %v", got)
	}
}

func TestFilesOfAFailedAttemptAreOutdated(t *testing.T) {
	d := newDir(t)
	d.NoteSent(first, Follows{}, Inputs{"removed": {}})
	d.NoteSent(second, Follows{Retries: first}, nil)
	kept := write(t, d, "kept", "1")
	d.NoteFetched(first, Versions{"spoiled": write(t, d, "spoiled", "1"), "removed": {Removed: true}, "kept": kept})
	d.NoteFetched(second, Versions{"kept": kept})

	inputs := Inputs{"spoiled": {}, "kept": {}}
	want := map[protocol.CID][]string{second: {"removed", "spoiled"}}
	if got := d.Compare([]protocol.CID{second}, inputs, nil); !reflect.DeepEqual(got.Outdated, want) || got.Overrides != nil {
		t.Errorf("got %v", got)
	}
	if got := d.Compare([]protocol.CID{first}, inputs, nil); len(got.Outdated) > 0 {
		t.Errorf("after the failed job itself, got %v", got)
	}
}

func TestRetryKeepsTheFilesOfASuccessfulCommand(t *testing.T) {
	d := newDir(t)
	d.NoteSent(second, Follows{Retries: first}, nil)
	fetched := Versions{"failed": write(t, d, "failed", "1")}
	for _, key := range []string{"edited", "untouched"} {
		version := write(t, d, key, "1")
		version.Succeeded = true
		fetched[key] = version
	}
	d.NoteFetched(first, fetched)
	write(t, d, "edited", "2")
	write(t, d, "failed", "2")

	want := protocol.Overrides{{Job: first, Paths: []string{"edited", "failed"}}, {Job: second, Paths: []string{"edited"}}}
	got := d.Compare([]protocol.CID{second}, Inputs{"edited": {}, "untouched": {}, "failed": {}}, nil)
	if !reflect.DeepEqual(got.Overrides, want) || len(got.Outdated) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestFilesFromUnrelatedJobsAreOnlyFetched(t *testing.T) {
	d := newDir(t)
	inputs := Inputs{}
	fetched := Versions{}
	for _, key := range []string{"all/a", "all/deep/b", "mixed/a", "mixed/deep/b", "mixed/edited", "named/a", "returned", "shared", "top"} {
		if err := os.MkdirAll(filepath.Dir(d.Path(key)), 0o700); err != nil {
			t.Fatal(err)
		}
		inputs[key] = Input{}
		version := write(t, d, key, "1")
		version.WasHere = key == "returned"
		fetched[key] = version
	}
	d.NoteFetched(first, fetched)
	d.NoteFetched(second, Versions{"shared": fetched["shared"]})
	write(t, d, "mixed/edited", "2")

	again := fetched["top"]
	again.WasHere = true
	d.NoteFetched(first, Versions{"top": again})

	want := protocol.Fetched{"all", "mixed/a", "mixed/deep", "top"}
	if got := d.Compare([]protocol.CID{second}, inputs, []string{"./named/a", "all"}).Fetched; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDamagedRecordIsEmptyOrExact(t *testing.T) {
	d := newDir(t)
	want := Inputs{"a": {Size: 1, Modified: 2}, "b/c": {Size: 3, IsLink: true}}
	d.NoteSent(first, Follows{}, want)
	path := d.prefix + first.String() + sentSuffix
	whole, err := os.ReadFile(path)
	if got := d.Sent(first); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, %v", got, err)
	}

	for at := range whole {
		flipped := append([]byte(nil), whole...)
		flipped[at] ^= 4
		for _, damaged := range [][]byte{whole[:at], flipped} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if got := d.Sent(first); got != nil && !reflect.DeepEqual(got, want) {
				t.Fatalf("damage at byte %d gives %v", at, got)
			}
		}
	}
}

func TestEverySpellingHasOneKey(t *testing.T) {
	d := newDir(t)
	outside := filepath.Join(filepath.Dir(d.path), "other")
	for name, want := range map[string]string{
		"./a//b": "a/b", d.path + "/a": "a", "../" + filepath.Base(d.path) + "/a": "a", "../other": outside, outside: outside,
	} {
		if got := d.Key(name); got != want {
			t.Errorf("the key of %s is %s, want %s", name, got, want)
		}
	}

	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(d.path, link); err != nil {
		t.Fatal(err)
	}
	t.Chdir(link)
	if Of("") != d || Of(link) != d {
		t.Errorf("through a link, %v is %v and %v", d, Of(""), Of(link))
	}
}
