package client

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

func TestParseFailedItems(t *testing.T) {
	const records = `the rest of a line","error":"no"}
{"item":0,"value":{"error":"a result"}}
{"item":1,"error":"ValueError: bad: rate\nmore","traceback":"Traceback\nValueError: bad: rate\nmore\n"}
{"item":2,"error":"the interpreter was killed"}
{"item":3,"error":"KeyError"}
`
	want := []api.CommandFailure{
		{Args: "item 1", Reason: "ValueError", Stderr: "bad: rate", Log: "Traceback\nValueError: bad: rate\nmore"},
		{Args: "item 2", Reason: "the interpreter was killed", Log: "the interpreter was killed"},
	}
	if got := parseFailedItems([]byte(records), 2); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestNegativeCountOfFailedItems(t *testing.T) {
	run := protocol.TaskRun{Counters: []protocol.Counter{protocol.FailedCommands(-1)}}
	if got := new(Client).failedItems(t.Context(), run, api.MaxCommandFailures); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestLastLinesAreWhole(t *testing.T) {
	got := lastLines(strings.Repeat("a line\n", 1000) + "the error\n")
	if len(got) > maxFailureLog || !strings.HasPrefix(got, "a line\n") || !strings.HasSuffix(got, "\nthe error") {
		t.Errorf("got %q", got)
	}
}

func TestLastErrorIgnoresLaterOutput(t *testing.T) {
	var report bytes.Buffer
	w := shellcmd.NewReportWriter(&report)
	fmt.Fprint(w.Stderr(), "a warning\nthe error\n\n")
	fmt.Fprint(w.Stdout(), "progress\n")
	if err := w.End(&shellcmd.Outcome{Exit: 1, Blame: shellcmd.BlameRank}); err != nil {
		t.Fatal(err)
	}
	if got, blame := lastError(&report); got != "the error" || blame != shellcmd.BlameRank {
		t.Errorf("got %q and the blame %d", got, blame)
	}
}
