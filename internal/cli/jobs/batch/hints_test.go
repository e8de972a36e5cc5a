package batch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestArrayPrintsEachHintOnce(t *testing.T) {
	const own = "error\nhint: from git\n"
	const hints = "meshnode: the module R is not in this task; add --file /sw\nhint: /data/%d is outside this node's sandbox; send it\n"
	var out strings.Builder
	f := &hintFilter{to: &out, seen: map[string]bool{}}
	for task := range 3 {
		fmt.Fprintf(f, own+hints, task)
	}
	if want := own + fmt.Sprintf(hints, 0) + own + own; out.String() != want {
		t.Errorf("printed %q; want %q", &out, want)
	}
}

func TestOnlyTimeLimitSuggestsTimeout(t *testing.T) {
	for end, want := range map[*shellcmd.Outcome]bool{{Exit: -1, Signal: 15}: true, {Exit: -1, Signal: 9}: false, {Signal: 15}: false} {
		if hint := failureHint("JOB", end, false); strings.Contains(hint, "retry JOB --timeout") != want {
			t.Errorf("%+v: the hint is %q", end, hint)
		}
	}
}
