package sshserver

import (
	"fmt"
	"testing"
)

func TestDescribePorts(t *testing.T) {
	for _, c := range []struct {
		declared  int
		listening []int
		right     Right
		want      string
	}{
		{8888, []int{6006, 8888, 40000}, RightShell, "8888 true true, 6006 true true, "},
		{40000, nil, RightShell, "40000 false true, "},
		{8888, []int{6006, 8888}, RightPort, "8888 true true, "},
		{8888, []int{6006, 8888}, RightNone, "8888 true false, "},
		{0, []int{6006}, RightNone, ""},
	} {
		got := ""
		for _, p := range describePorts(Request{}, c.declared, c.listening, c.right) {
			got += fmt.Sprintf("%d %v %v, ", p.Port, p.Listening, p.Allowed)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
