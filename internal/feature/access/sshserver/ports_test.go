package sshserver

import (
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/rights"
)

func TestDescribePorts(t *testing.T) {
	for _, c := range []struct {
		declared  int
		listening []int
		right     rights.Right
		want      string
	}{
		{8888, []int{6006, 8888, 40000}, rights.Shell, "8888 true true, 6006 true true, "},
		{40000, nil, rights.Shell, "40000 false true, "},
		{8888, []int{6006, 8888}, rights.Port, "8888 true true, "},
		{8888, []int{6006, 8888}, rights.None, "8888 true false, "},
		{0, []int{6006}, rights.None, ""},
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
