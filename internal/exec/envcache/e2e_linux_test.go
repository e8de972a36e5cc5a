//go:build e2e

package envcache

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestFlushMarksEntries(t *testing.T) {
	c := In(t.TempDir())
	listed, other := installed(t, c, "a", 1), installed(t, c, "b", 1)
	if err := c.Flush([]string{strings.Repeat("c", 64), filepath.Base(listed.Dir)}); err != nil {
		t.Fatal(err)
	}
	if !listed.IsFlushed() || other.IsFlushed() {
		t.Errorf("the listed entry is flushed: %v; the other: %v", listed.IsFlushed(), other.IsFlushed())
	}
}
