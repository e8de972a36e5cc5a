package result

import (
	"cmp"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

func TestResultNamesMissingModules(t *testing.T) {
	r := &reportReader{commands: 1, open: func(int) (io.Writer, error) { return io.Discard, nil }}
	err := r.stream(func(to io.Writer) error {
		w := shellcmd.NewReportWriter(to)
		_, err := io.WriteString(w.Stderr(), "meshnode: the module R is not in this task; add --file /sw/R\n")
		return cmp.Or(err, w.End(&shellcmd.Outcome{}))
	}, 0)
	var stderr strings.Builder
	if err := cmp.Or(err, r.summarize(api.JobStatus{}, &stderr)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(stderr.String(), "warning: the script could not load the module R") {
		t.Errorf("it printed %q", &stderr)
	}
}
