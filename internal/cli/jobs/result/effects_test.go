package result

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/effects"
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

func TestOneTasksWarningsDoNotHideAnothers(t *testing.T) {
	var lost effects.Lost
	for task := range 100 {
		lost.Add(&shellcmd.Outcome{Warnings: []string{"of all", fmt.Sprintf("rank 1 wrote out%d", task)}}, nil)
	}
	lost.Add(&shellcmd.Outcome{Warnings: []string{"the script resumed"}}, nil)
	var stderr strings.Builder
	lost.Print(&stderr)
	for _, want := range []string{"of all", "out4", "95 more warnings", "the script resumed"} {
		if strings.Count(stderr.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &stderr)
		}
	}
}
