package storage

import (
	"bytes"
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// filesWith returns the files below dir that contain a marker.
func filesWith(t *testing.T, dir, marker string) (paths []string) {
	t.Helper()
	ok(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(marker)) { // it may be a directory, or gone
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

// The deleted values are in tables of several levels, and far into logs that Pebble reuses.
func TestCompactLeavesNoDeletedValues(t *testing.T) {
	dir, marker := t.TempDir(), rand.Text()
	s := open(t, dir)
	ok(t, s.PutMeta("kept", []byte("value")))
	var keys []string
	for round := range 8 {
		key := strconv.Itoa(round)
		keys = append(keys, key)
		ok(t, s.PutMeta("padding", make([]byte, 100<<10)))
		ok(t, s.PutMeta(key, []byte(marker)))
		if round == 2 {
			ok(t, s.Compact(t.Context()))
		}
		ok(t, s.meta.Flush())
	}
	ok(t, s.UpdateMetas(keys, nil))
	if len(filesWith(t, dir, marker)) == 0 {
		t.Fatal("the search does not find the deleted values")
	}

	ok(t, s.Compact(t.Context()))
	for began := time.Now(); len(filesWith(t, dir, marker)) > 0; time.Sleep(time.Millisecond) { // Pebble deletes in the background
		if time.Since(began) > 20*time.Second {
			t.Fatalf("deleted values remain in %v", filesWith(t, dir, marker))
		}
	}

	ok(t, s.PutMeta("later", []byte("value")))
	ok(t, s.Close())
	s = open(t, dir)
	for _, key := range []string{"kept", "later"} {
		value, err := s.GetMeta(key)
		ok(t, err)
		equal(t, key, string(value), "value")
	}
}
