package ops

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestOrderIsDoubtedAcrossReleases checks the counter that earlier workers write and earlier submitters read.
func TestOrderIsDoubtedAcrossReleases(t *testing.T) {
	const args = `{"width": 1, "by": [{"field": 0, "untyped": "a"}]}`
	released := protocol.Counter{Group: "meshnode order", Name: "tasks with text in column e40c292c", N: 1}
	if got := countersOf(t, "table-keys", args, "1\nN/A\n"); !slices.Contains(got, released) {
		t.Errorf("got the counters %v", got)
	}
	if got := warningsFor("table-keys", args, []protocol.Counter{released}); len(got) != 1 {
		t.Errorf("got the warnings %q", got)
	}
}

func TestWideTablesAreCheckedOrWarnedOf(t *testing.T) {
	for width, want := range map[int]string{60: `column "c59" has values`, 400: uncheckedWarning} {
		var keys []string
		for i := range width {
			keys = append(keys, fmt.Sprintf(`{"field": %d, "untyped": "c%[1]d"}`, i))
		}
		args := fmt.Sprintf(`{"width": %d, "by": [%s]}`, width, strings.Join(keys, ", "))
		start := strings.Repeat("1\t", width-1)
		if got := warningsOf(t, "table-keys", args, start+"1", start+"x"); !strings.HasPrefix(got, want) {
			t.Errorf("%d columns: got the warnings %q", width, got)
		}
	}
}

func TestMalformedFindingsWarn(t *testing.T) {
	const args = `{"width": 1, "by": [{"field": 0, "untyped": "a"}]}`
	for _, entries := range []string{"\x00", "\x01\x00\x00\x00", "\x00\x00\x80", "\x80"} {
		finding := Finding(string(subject(nil, []byte(args))) + entries)
		if got := warningsFor("table-keys", args, AddFinding(nil, finding)); !slices.Equal(got, []string{uncheckedWarning}) {
			t.Errorf("%q: got the warnings %q", entries, got)
		}
	}
}
