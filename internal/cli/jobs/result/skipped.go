package result

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// maxReasons bounds the failed tasks that an error lists.
const maxReasons = 10

// SkippedTasks returns an error that lists the failed tasks that a --keep-going job skipped, or that
// counts a job's failed items. It returns nil if there are none.
func SkippedTasks(ctx context.Context, c *localapi.Client, st api.JobStatus) error {
	if st.Items > 0 && st.CommandsFailed > 0 {
		return cause.WithHint(fmt.Errorf("%d of %s failed", st.CommandsFailed, quantity.Count(st.Items, "item")),
			`their lines have the field "error"; see the tracebacks with: meshnode job logs `+st.Job.String())
	}
	if !st.Policy.KeepGoing {
		return nil
	}
	all, err := c.Counters(ctx, st.Job)
	if err != nil {
		return err
	}
	failed, one := 0, protocol.SkippedTasks()
	for _, counted := range all {
		if counted.Group == one.Group && counted.Name == one.Name {
			failed = int(counted.Value)
		}
	}
	if failed == 0 {
		return nil
	}
	why, err := failureReasons(ctx, c, st.Job)
	if err != nil {
		return err
	}
	text := strings.Join(why, "\n")
	if failed > len(why) {
		text += fmt.Sprintf("\nand %d more", failed-len(why))
	}
	return cause.WithHint(fmt.Errorf("the result is incomplete: the program failed in %s\n%s", quantity.Count(failed, "task"), text),
		"read every task's log with: meshnode job logs "+st.Job.String())
}

// failureReasons returns the failure reasons of the first few skipped tasks.
func failureReasons(ctx context.Context, c *localapi.Client, job protocol.CID) ([]string, error) {
	var why []string
	named := map[string]bool{} // a task may have run twice
	err := c.Logs(ctx, job, func(e api.LogEntry) error {
		_, afterMark, found := strings.Cut("\n"+e.Log, "\n"+protocol.SkippedMark)
		if !found || named[e.Task] || len(why) == maxReasons {
			return nil
		}
		named[e.Task] = true
		line, _, _ := strings.Cut(afterMark, "\n")
		why = append(why, line)
		return nil
	})
	return why, err
}
