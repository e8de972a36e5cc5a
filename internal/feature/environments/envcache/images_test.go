package envcache

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// installed returns an entry that claims a size. Its digest repeats a letter.
func installed(t *testing.T, c Cache, letter string, size int64) *Held {
	t.Helper()
	held, err := c.Install(Package{Name: letter, Digest: strings.Repeat(letter, 64)}, func(string) (int64, error) { return size, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(held.Close)
	held.Touch()
	return held
}

func wantNames(t *testing.T, c Cache, want ...string) {
	t.Helper()
	packages, err := c.List()
	var names []string
	for _, p := range packages {
		names = append(names, p.Name)
	}
	if err != nil || !slices.Equal(names, want) {
		t.Errorf("the cache has %q, %v; want %q", names, err, want)
	}
}

func TestEvictionRemovesTheOldestUnusedEntries(t *testing.T) {
	c := In(t.TempDir())
	installed(t, c, "a", maxBytes/3)
	for _, letter := range []string{"b", "c", "d"} {
		installed(t, c, letter, maxBytes/3).Close()
	}
	c.Use(strings.Repeat("b", 64)).Close()
	if err := c.Trim(); err != nil {
		t.Fatal(err)
	}
	wantNames(t, c, "a", "b", "d")
	if err := c.MakeSpace(math.MaxInt64 / 2); err == nil || !strings.Contains(err.Error(), "free; meshnode df shows") {
		t.Errorf("asking for more than the disk has returned %v", err)
	}
	wantNames(t, c, "a", "b", "d") // removing them would not have helped
}

func TestOnlyFlushedEntriesSurviveAReboot(t *testing.T) {
	c := In(t.TempDir())
	flushed, unflushed := installed(t, c, "a", 1), installed(t, c, "b", 1)
	if err := os.WriteFile(filepath.Join(flushed.Dir, flushedName), []byte("yes"), 0o600); err != nil { // Flush waits for the whole disk
		t.Fatal(err)
	}
	for held, want := range map[*Held]bool{flushed: true, unflushed: false} {
		path := filepath.Join(held.Dir, "package.json")
		data, _ := os.ReadFile(path)
		if err := os.WriteFile(path, bytes.Replace(data, []byte(currentBoot()), []byte("earlier"), 1), 0o600); err != nil {
			t.Fatal(err)
		}
		again := c.Use(filepath.Base(held.Dir))
		if got := again != nil; got != want {
			t.Errorf("%s is usable: %v, want %v", held.Dir, got, want)
		}
		if again != nil {
			again.Close()
		}
	}
}
