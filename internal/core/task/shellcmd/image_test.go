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

// TestIdentityIsTheSameInEveryBuild uses a character that is printable in Go 1.27, but not in Go 1.26.
func TestIdentityIsTheSameInEveryBuild(t *testing.T) {
	const want = "d44b97313b9a58029342581cd6c220a7"
	c := &Command{Command: EntryCommand([]string{"é", "\U0001FAE9", "\xff"})}
	if got := Identity(c, nil, [32]byte{}, ""); got != want {
		t.Errorf("the identity of %s is %s, want %s", c.Command, got, want)
	}
}
