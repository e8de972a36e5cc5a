package filetree

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

var alikeNames = [][2]string{{"X.txt", "x.txt"}, {"caf\u00e9", "cafe\u0301"}, {"\u00c9", "e\u0301"}, {"Straße", "STRASSE"}, {"ς", "Σ"}}

func TestNamesOnADiskThatFolds(t *testing.T) {
	for _, pair := range alikeNames {
		names := Names{Folds: func(string, string) bool { return true }}
		if err := errors.Join(names.Add(pair[0]), names.Add("./"+pair[0]), names.Add("other")); err != nil {
			t.Fatal(err)
		}
		if fold, ok := errors.AsType[*FoldError](names.Add(pair[1])); !ok || fold.Other != pair[0] {
			t.Errorf("%+q: got %v", pair, fold)
		}
		names.Remove(pair[0])
		if err := names.Add(pair[1]); err != nil {
			t.Errorf("after the removal: %v", err)
		}
	}
}

func TestNamesAgreeWithThisDisk(t *testing.T) {
	for _, pair := range alikeNames {
		dir := t.TempDir()
		a, b := filepath.Join(dir, "new", pair[0]), filepath.Join(dir, "new", pair[1])
		var names Names
		err := errors.Join(names.Add(a), names.Add(b))
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("the trial has left %v", left)
		}

		if err := os.MkdirAll(a, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, missing := os.Lstat(b); (missing == nil) != (err != nil) {
			t.Errorf("%+q: Add returns %v, and Lstat %v", pair, err, missing)
		}
	}
}
