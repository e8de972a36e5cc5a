package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestScriptLog(t *testing.T) {
	var got strings.Builder
	log := &scriptLog{w: &got}
	stdout, stderr := &lineWriter{log: log}, &lineWriter{log: log}
	for _, step := range []struct {
		to          *lineWriter
		text, added string
	}{
		{stdout, "loss", ""},
		{stderr, "\r1%", "\r1%"},
		{stderr, " done", " done"},
		{stdout, " 3\n", "\nloss 3\n"},
		{stderr, "\r2%\nword", "\r2%\n"},
		{stderr, "\r", "word\r"},
	} {
		got.Reset()
		fmt.Fprint(step.to, step.text)
		if got.String() != step.added {
			t.Errorf("%q added %q, want %q", step.text, &got, step.added)
		}
	}

	got.Reset()
	stdout.flush()
	stderr.flush()
	if got.String() != "\n" {
		t.Errorf("the log ended with %q", &got)
	}
}
