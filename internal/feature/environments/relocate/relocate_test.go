package relocate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRewriteFindsPathsAcrossWindows(t *testing.T) {
	move := &Move{From: "/old", To: "/newer"}
	for _, offset := range []int{0, window - 4, window - 1, window, window + 1, maxResident + window - 2} {
		text := func(prefix string) string { return strings.Repeat(strings.Repeat(" ", offset)+prefix+":", 2) }
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text(move.From)), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := move.Rewrite(path, ""); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text(move.To) {
			t.Errorf("text with the path at %d: wrong content (error %v)", offset, err)
		}

		binary := func(prefix string) string {
			return text(prefix+strings.Repeat("\x00", placeholder+1-len(prefix))) + "end"
		}
		var patched strings.Builder
		move.patch(&patched, []byte(binary(move.From)))
		if patched.String() != binary(move.To) {
			t.Errorf("binary with the path at %d: wrong content", offset)
		}
	}
}

func TestOnlyWholePathsAreReplaced(t *testing.T) {
	move := &Move{From: "/env", To: "/new"}
	kept := []string{"#!/usr/bin/env sh", "/environment", "$HOME/env", "lib/env/x", "./env", "/my-site/env", "/a/-b/env"}
	moved := []string{"#!/env/bin/sh", "A=/env:/usr", "-I/env/include", "${A:-/env}", "file:///env", `"a\n/env"`, "-Wl,-rpath,/env"}
	for i, text := range append(kept, moved...) {
		want := text
		if i >= len(kept) {
			want = strings.Replace(text, "/env", "/new", 1)
		}
		var got strings.Builder
		if move.replace(&got, []byte(text)); got.String() != want {
			t.Errorf("%s became %s, want %s", text, got.String(), want)
		}
	}
}
