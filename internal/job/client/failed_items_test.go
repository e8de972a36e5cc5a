package client

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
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

func TestLastLinesAreWhole(t *testing.T) {
	got := lastLines(strings.Repeat("a line\n", 1000) + "the error\n")
	if len(got) > maxFailureLog || !strings.HasPrefix(got, "a line\n") || !strings.HasSuffix(got, "\nthe error") {
		t.Errorf("got %q", got)
	}
}
