package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestRebuild corrupts databases as a bad disk would. Open must report the damage, and Rebuild must
// recover everything that is readable.
func TestRebuild(t *testing.T) {
	for name, harm := range map[string]func(t *testing.T, meta string) (lost int){
		"no manifest": func(t *testing.T, meta string) int {
			removeAll(t, meta, "MANIFEST-*", "marker.*")
			return 0
		},
		"a table that is gone": func(t *testing.T, meta string) int {
			tables, err := filepath.Glob(filepath.Join(meta, "*.sst"))
			ok(t, err)
			ok(t, os.Remove(tables[0]))
			return 300
		},
		"a damaged manifest": func(t *testing.T, meta string) int {
			names, err := filepath.Glob(filepath.Join(meta, "MANIFEST-*"))
			ok(t, err)
			for _, name := range names {
				flip(t, name, 20)
			}
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			const facts = 400
			for i := range facts {
				ok(t, s.PutMeta(fmt.Sprint(i), []byte("old")))
				ok(t, s.PutMeta(fmt.Sprint(i), dagtest.Noise(uint64(i), 5000)))
				if i == facts/2 {
					ok(t, pebbleOf(s.meta).Flush()) // so that there is a table
				}
			}
			for i := range facts / 10 {
				ok(t, s.DeleteMeta(fmt.Sprint(i)))
			}
			small := rawBlock(t, s, 1, 100)
			root := putTree(t, s, "root", small, rawBlock(t, s, 2, 10_000))
			w := newWriter(t, 1)
			signed, _ := w.entry(t, protocol.SpacePins, "key", "value", 1)
			merge(t, s.Entries(), signed)
			ok(t, s.Close())

			lost := harm(t, filepath.Join(dir, "meta"))
			if _, err := Open(dir); !errors.Is(err, ErrDamaged) {
				t.Fatalf("it opens, or fails with %v", err)
			}
			aside, err := Rebuild(dir)
			ok(t, err)
			if _, err := os.Stat(aside); err != nil {
				t.Error(err)
			}
			s = open(t, dir)
			checkStore(t, s)
			for i := range facts {
				value, err := s.GetMeta(fmt.Sprint(i))
				gone := errors.Is(err, ErrNotFound)
				switch {
				case lost > 0 && (gone || string(value) == "old"):
					lost--
				case i < facts/10 && !gone && lost == 0, i >= facts/10 && (gone || len(value) != 5000):
					t.Fatalf("fact %d has %d bytes, %v", i, len(value), err)
				}
			}
			if name == "a table that is gone" {
				return
			}
			whole, err := s.Complete(t.Context(), root)
			ok(t, err)
			equal(t, "whole", whole, true)
			_, _, err = s.Entries().Get(protocol.EntryName{Space: protocol.SpacePins, Key: "key"})
			ok(t, err)
			if !s.Named() {
				t.Error("what is kept is not known any more")
			}
		})
	}
}

func removeAll(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		ok(t, err)
		for _, name := range names {
			ok(t, os.Remove(name))
		}
	}
}
