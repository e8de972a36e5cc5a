package shellcmd

import (
	"strings"
	"testing"
)

func TestShimsAreNotShown(t *testing.T) {
	for _, c := range []struct{ code, want string }{
		{AfterShims("./job.sh", 1), "./job.sh"},
		{AfterShims("./job.sh # index 2", 2), "./job.sh # index 2"},
		{AfterShims("( a ); b", 1), "( a ); b"},
		{"( a\n)", "( a\n)"},
	} {
		var log strings.Builder
		transcript := &Transcript{W: &log, Command: c.code}
		if _, err := transcript.Write([]byte("no input\n")); err != nil {
			t.Fatal(err)
		}
		transcript.End(&Outcome{Exit: 1})
		if want := "$ " + c.want + "\nno input\n(exit status 1)\n"; log.String() != want {
			t.Errorf("the log of %q is %q, want %q", c.code, &log, want)
		}
		if _, stderr := Excerpt(log.String(), c.code); stderr != "no input" {
			t.Errorf("the excerpt of %q is %q", &log, stderr)
		}

		releasedLog := "$ " + c.code + "\n(exit status 1)\n"
		if _, stderr := Excerpt(releasedLog, c.code); stderr != "" {
			t.Errorf("the excerpt of %q is %q, want none", releasedLog, stderr)
		}
	}
}
