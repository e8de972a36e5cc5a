package config

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spf13/pflag"
)

// TestSettings checks that the command line overrides the file, and that a flag which grants
// access is not saved.
func TestSettings(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, settingsFile)
	if err := os.WriteFile(path, []byte("name: old\nslots: 2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	name, slots := flags.String("name", "", ""), flags.Int("slots", 0, "")
	flags.Bool("allow-exec", false, "")
	if err := flags.Parse([]string{"--name", "new", "--allow-exec"}); err != nil {
		t.Fatal(err)
	}
	s, err := ReadSettings(dir, flags)
	if err == nil {
		err = s.Apply(flags, func() error { return nil })
	}
	if err != nil || *name != "new" || *slots != 2 {
		t.Fatalf("got name %q, %d slots, %v; want new and 2", *name, *slots, err)
	}
	if got := s.Applied().Strings(); !slices.Equal(got, []string{"--slots=2"}) {
		t.Errorf("the file has set %q", got)
	}
	given := Arguments{{Name: "name"}, {Name: "no-access"}, {Name: "allow-exec"}}
	if got := s.Unsaved(given); !slices.Equal(got, given[1:]) {
		t.Errorf("a restart keeps the flags %v, want those that the file lacks", got)
	}
	s.Save(io.Discard)
	if got, err := os.ReadFile(path); err != nil || string(got) != "name: new\nslots: 2\n" {
		t.Errorf("saved %q, %v", got, err)
	}
}
