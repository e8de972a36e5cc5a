package envcache

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// create makes a directory in the cache, and locks it as a worker would unless how is 0.
func create(t *testing.T, c Cache, name, description string, how int) {
	t.Helper()
	path := c.path("", name)
	if err := errors.Join(os.MkdirAll(path, 0o700), os.WriteFile(filepath.Join(path, "package.json"), []byte(description), 0o600)); err != nil {
		t.Fatal(err)
	}
	if how == 0 {
		return
	}
	dir, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	if err := syscall.Flock(int(dir.Fd()), how); err != nil {
		t.Fatal(err)
	}
}

func TestRemovalSparesLockedDirectories(t *testing.T) {
	c := In(t.TempDir())
	used, unused, damaged := strings.Repeat("a", 64), strings.Repeat("b", 64), strings.Repeat("c", 64)
	create(t, c, used, `{"name": "used"}`, syscall.LOCK_SH)
	create(t, c, unused, `{"name": "unused"}`, 0)
	create(t, c, damaged, "", 0)
	create(t, c, "abandoned.partial", "", 0)
	create(t, c, "unpacking.partial", "", syscall.LOCK_EX)

	packages, err := c.List()
	if err != nil || len(packages) != 3 {
		t.Fatalf("List() = %v, %v; want 3 packages", packages, err)
	}
	for _, p := range packages {
		var want error
		if p.Digest == used {
			want = ErrInUse
		}
		if err := c.Remove(p); !errors.Is(err, want) || p.InUse != (want != nil) {
			t.Errorf("Remove(%+v) = %v, want %v", p, err, want)
		}
	}
	if err := c.Sweep(); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(c.path("", "*"))
	if want := []string{c.path("", used), c.path("", "unpacking.partial")}; err != nil || !slices.Equal(left, want) {
		t.Errorf("the cache contains %v, %v; want %v", left, err, want)
	}
}

func TestMatches(t *testing.T) {
	p := Package{Name: "scikit-learn", Digest: strings.Repeat("0123456789abcdef", 4)}
	for selector, want := range map[string]bool{
		"scikit-learn": true, "Scikit_Learn": true, "scikit": false,
		"0123456789ab": true, p.Digest: true, "0123": false, "123456789abc": false,
	} {
		if got := p.Matches(selector); got != want {
			t.Errorf("Matches(%q) = %v, want %v", selector, got, want)
		}
	}
}

func TestTenantsEntriesAreRemovedButNotFollowed(t *testing.T) {
	c, outside := In(t.TempDir()), t.TempDir()
	at := func(letter string) string { return c.path("ann", strings.Repeat(letter, 64)) }
	private := filepath.Join(outside, "package.json")
	if err := errors.Join(
		os.WriteFile(private, []byte(`{"name": "private"}`), 0o600),
		os.MkdirAll(at("a"), 0o700), os.WriteFile(at("a")+"/package.json", []byte(`{"name": "numpy"}`), 0o600), os.Chmod(at("a"), 0o500),
		os.Symlink(outside, at("b")),
		os.Mkdir(at("c"), 0o700), os.Symlink(private, at("c")+"/package.json"),
		syscall.Mkfifo(at("d"), 0o600), syscall.Mkfifo(at("d")+partialSuffix, 0o600),
		os.Mkdir(at("e"), 0o700), syscall.Mkfifo(at("e")+"/package.json", 0o600),
	); err != nil {
		t.Fatal(err)
	}
	packages, err := c.List()
	var names []string
	for _, p := range packages {
		names, err = append(names, p.Sandbox+":"+p.Name), errors.Join(err, c.Remove(p))
	}
	if want := []string{"ann:", "ann:", "ann:", "ann:", "ann:numpy"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("removed %q, %v; want %q", names, err, want)
	}
	err = c.Sweep()
	left, _ := filepath.Glob(c.path("ann", "*"))
	if _, lost := os.Stat(private); err != nil || lost != nil || len(left) > 0 {
		t.Errorf("Sweep() = %v; the cache has %q; the file outside: %v", err, left, lost)
	}
}
