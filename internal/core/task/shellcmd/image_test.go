package shellcmd

import (
	"slices"
	"testing"
)

func TestEntryCommandKeepsItsArguments(t *testing.T) {
	for _, want := range [][]string{nil, {""}, {"--version", "a b", `"`, "'c'", "`d`", `\`, "\r\n\xff", "é", "$HOME", ""}} {
		if got, ok := EntryArgs(EntryCommand(want)); !ok || !slices.Equal(got, want) {
			t.Errorf("got %q and %v, want %q", got, ok, want)
		}
	}
	for _, text := range []string{"", "true", EntryPoint + "|cat"} {
		if _, ok := EntryArgs(text); ok {
			t.Errorf("%q runs the entry point", text)
		}
	}
}
