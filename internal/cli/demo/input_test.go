//go:build e2e

package demo

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/examples/wordcount"
)

func TestGeneratedInput(t *testing.T) {
	in, err := generateInput(filepath.Join(t.TempDir(), "text"), 1)
	if err != nil {
		t.Fatal(err)
	}
	if tasks := in.size / in.split(50); tasks != 100 {
		t.Errorf("50 nodes get %d map tasks, want 100", tasks)
	}
	var counts bytes.Buffer
	if err := wordcount.Count(&counts, wordcount.Files(in.files)); err != nil {
		t.Fatal(err)
	}
	if n := bytes.Count(counts.Bytes(), []byte("\n")); n != vocabularySize {
		t.Errorf("the text has %d distinct words, want %d", n, vocabularySize)
	}
	if top := topWords(counts.Bytes(), 1); top[0].word != "the" {
		t.Errorf("the most frequent word is %q, want the", top[0].word)
	}
}

func TestReadInputFollowsOnlyItsOwnLink(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	for _, err := range []error{
		os.WriteFile(filepath.Join(dir, "a"), []byte("one two\n"), 0o600),
		os.Symlink("a", filepath.Join(dir, "b")),
		os.Symlink(dir, link),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if in, err := readInput(link); err != nil || len(in.files) != 1 || in.size != 8 {
		t.Errorf("readInput = %+v, %v; want one file of 8 bytes", in, err)
	}
}
