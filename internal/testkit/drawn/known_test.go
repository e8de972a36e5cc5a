package drawn

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
)

func TestKnownFailuresAreNarrow(t *testing.T) {
	const text = "# A heading.\n\n== one\n# Why.\nmatches stuck|refused join guest|far\nsays no room\nnode n0\nscript j1\n"
	known, err := parseKnown(text)
	if err != nil || len(known) != 1 || len(known[0].story) != 2 {
		t.Fatalf("got %+v, %v", known, err)
	}
	for _, tt := range []struct {
		failure model.Failure
		want    string
	}{
		{model.Failure{Rule: model.Stuck, Traits: []string{"far", "join", "kill"}, Detail: "it has no room"}, "one"},
		{model.Failure{Rule: model.Crash, Traits: []string{"far", "join"}, Detail: "it has no room"}, ""},
		{model.Failure{Rule: model.Stuck, Traits: []string{"join"}, Detail: "it has no room"}, ""},
		{model.Failure{Rule: model.Stuck, Traits: []string{"far", "join"}, Detail: "it sleeps"}, ""},
	} {
		if got := known.nameOf(tt.failure); got != tt.want {
			t.Errorf("%v is known as %q, want %q", tt.failure, got, tt.want)
		}
	}

	if _, err := parseKnown("== all\nmatches stuck\nnode n0\n"); err == nil {
		t.Error("an entry without traits is accepted")
	}
}

func TestParseSeeds(t *testing.T) {
	for text, want := range map[string][]uint64{"7": {7}, "2-4": {2, 3, 4}, "4-2": nil, "3-": nil, "x": nil} {
		seeds, err := parseSeeds(text, 0)
		if (err != nil) != (want == nil) || err == nil && !slices.Equal(slices.Collect(seeds), want) {
			t.Errorf("parseSeeds(%q) does not give %v; its error is %v", text, want, err)
		}
	}
	if _, err := parseSeeds("3-", time.Minute); err != nil {
		t.Errorf("an open range with a limit is refused: %v", err)
	}
}
