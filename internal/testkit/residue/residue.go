// Package residue searches the directory of a node for data that should be gone.
package residue

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// Find returns the files below dir that contain a marker, and the keys of the databases there whose records do. Tables
// are compressed, so the files alone would not tell. The marker should be random, so that compression leaves it whole.
//
// The node may be running, and Find then fails if a database changes meanwhile.
func Find(dir, marker string) (places []string, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(marker)) {
			places = append(places, path)
		}
		if err != nil || !strings.HasPrefix(entry.Name(), "marker.manifest.") { // each database has one
			return err
		}

		keys, err := findInDatabase(filepath.Dir(path), []byte(marker))
		places = append(places, keys...)
		return err
	})
	return places, err
}

// findInDatabase reads a copy, because a node locks its database.
func findInDatabase(dir string, marker []byte) (keys []string, err error) {
	copied, err := os.MkdirTemp("", "residue")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(copied)
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		return nil, err
	}

	db, err := pebble.Open(copied, &pebble.Options{ReadOnly: true, Logger: quiet{pebble.DefaultLogger}})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	it, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		if bytes.Contains(it.Key(), marker) || bytes.Contains(it.Value(), marker) {
			keys = append(keys, fmt.Sprintf("%s: key %.80q", dir, it.Key()))
		}
	}
	return keys, errors.Join(it.Error(), it.Close())
}

type quiet struct{ pebble.Logger }

func (quiet) Infof(string, ...any) {}
