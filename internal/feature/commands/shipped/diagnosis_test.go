package shipped

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

func TestDiagnosis(t *testing.T) {
	exit := subprocess.Error{Kind: protocol.FailExit, Code: 2, Text: "the command ended with exit status 2"}
	killed := subprocess.Error{Kind: protocol.FailTrap, Signal: 9, Text: "the command was killed"}
	returned := subprocess.Error{Kind: protocol.FailExit, Code: 1, Text: "the command was wrong", Reported: true}
	memory := subprocess.Error{Kind: protocol.FailMemory, Text: "the command needs more"}
	unavailable := func(why string) subprocess.Error {
		return subprocess.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: cannotStart + why}
	}
	for _, c := range []struct {
		log       string
		begun     bool
		err, want subprocess.Error
	}{
		{"hello\n/cache/x: no libc", false, exit, unavailable("no libc")},
		{"panic: in init\n\ngoroutine 1\n", false, exit, unavailable("panic: in init")},
		{"", false, exit, unavailable("the program ended with exit status 2")},
		{"", false, memory, memory},
		{"", false, killed, subprocess.Error{Kind: protocol.FailHost, Signal: 9, Text: "the program was killed"}},
		{"fatal error: stack overflow\nstack\n", true, exit,
			subprocess.Error{Kind: protocol.FailTrap, Text: "the program crashed: fatal error: stack overflow"}},
		{"panic: only printed\n", true, returned, returned},
	} {
		d := NewDiagnosis()
		for _, b := range []byte(c.log) {
			_, _ = d.Write([]byte{b})
		}
		if got, ok := errors.AsType[*subprocess.Error](d.Explain(&c.err, c.begun)); !ok || *got != c.want {
			t.Errorf("%q: got %#v, want %#v", c.log, got, c.want)
		}
	}
}

func TestWhyUnavailable(t *testing.T) {
	for run, want := range map[api.LogEntry]string{
		{Failed: "task 0/1: " + cannotStart + "no libc", Unavailable: true}: "no libc",
		{Failed: "task 0/1: " + cannotStart + "no libc"}:                    "no libc", // from an earlier release
		{Failed: "other words", Unavailable: true}:                          "other words",
		{Failed: "the program crashed"}:                                     "",
	} {
		if why, ok := WhyUnavailable(run); ok != (want != "") || ok && why != want {
			t.Errorf("%+v: got %q, %v", run, why, ok)
		}
	}
}
