package jobenv

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestParse(t *testing.T) {
	lookup := func(name string) (string, bool) { return "local", name == "SET" }
	got, err := Parse([]string{"A=b=c", "EMPTY=", "a.b-c=d", "SET"}, lookup)
	if want := []string{"A=b=c", "EMPTY=", "a.b-c=d", "SET=local"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for _, invalid := range [][]string{
		{"UNSET"}, {"1A=b"}, {"=b"}, {"A=1", "A=2"}, {"MESHNODE_JOB=x"}, {"A=" + strings.Repeat("x", protocol.MaxEnvBytes)},
	} {
		if _, err := Parse(invalid, lookup); err == nil {
			t.Errorf("%.20q was accepted", invalid)
		}
	}
}
