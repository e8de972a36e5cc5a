package advice

import (
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestCommandAdvice(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"upper", "m.py"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		command, shipped string
		status           int
		failed, want     string
	}{
		{"upper", "dir/upper", 127, "the command ended with exit status 127 (a command was not found on this node)\nsh: 1: upper: not found",
			"write ./upper instead"},
		{"upper -x", "", 127, "ended with exit status 127\nsh: 1: upper: not found", "add --file upper, and call it ./upper"},
		{"cat | ./upper", "", 127, "ended with exit status 127\nsh: 1: ./upper: not found", "add --file upper, and call it ./upper"},
		{"./upper", "upper", 126, "ended with exit status 126 (found, but it cannot be executed)\nsh: 1: ./upper: Permission denied", "chmod +x"},
		{"python3 m.py", "", 2, "ended with exit status 2\ncan't open file '/x/m.py'", "add --file m.py"},
		{"grep zzz", "", 1, "ended with exit status 1\n", "exec:grep WORD || [ $? = 1 ]"},
		{"sort|egrep -v zzz", "", 1, "ended with exit status 1", "exec:egrep WORD"},
		{"grep -q zzz", "", 2, "ended with exit status 2\nusage", ""},
		{"cat upper.txt", "", 1, "ended with exit status 1\ncat: upper.txt: No such file", ""},
		{"./upper", "upper", 127, "ended with exit status 127\nsh: 1: tr: not found", ""},
		{"upper", "", 0, "took more memory than it may", ""},
	} {
		spec := api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Command: c.command}}
		if c.shipped != "" {
			spec.Files = []string{c.shipped}
		}
		st := api.JobStatus{Error: c.failed, Cause: protocol.CauseExit, ExitStatus: c.status}
		if c.status == 0 {
			st.Cause = protocol.CauseOther
		}
		if got := failedCommand(spec, st); c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%q fails with %q: %q, want %q", c.command, c.failed, got, c.want)
		}
	}
}
