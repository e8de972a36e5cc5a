// Package notice words the notices and the previews of package pipeline, and what a job has left out.
//
// Its functions are safe for concurrent use.
package notice

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// maxNamedPaths bounds the paths that a warning names. Its hint has the flags for all of them.
const maxNamedPaths = 5

// Printer returns a function that prints the notices of a submission.
func Printer(w io.Writer) func(pipeline.Notice) {
	return func(n pipeline.Notice) { fmt.Fprintln(w, "meshnode: "+noticeText(n)) }
}

func noticeText(notice pipeline.Notice) string {
	switch n := notice.(type) {
	case pipeline.Summary:
		return summaryText(n)
	case pipeline.Suggestion:
		return "with the suggested flags: " + commandWith(os.Args, n.Flags)
	case pipeline.Problem:
		return "WARNING: " + termtext.Printable(string(n))
	case pipeline.FileWarning:
		return "warning: " + string(n)
	case pipeline.UnknownNode:
		return fmt.Sprintf("warning: no node is named %q; list them with: meshnode peer ls", n.Name)
	case pipeline.UnsentPaths:
		problem, hint := wordUnsent(&pipeline.UnsentError{Paths: n.Paths})
		if !slices.ContainsFunc(n.Paths, hasNoFlag) { // a Suggestion follows
			return "warning: " + problem
		}
		return "warning: " + problem + "\nhint: " + hint
	case pipeline.ServiceStays:
		return fmt.Sprintf("warning: a service named %q is already running, and stays; --update would replace it", n.Name)
	case pipeline.StickinessDropped:
		return "warning: the service is sticky, but this update is not; to keep that, update it again with --sticky"
	case pipeline.SharingDropped:
		return fmt.Sprintf("warning: the service has %[1]s, but this update does not, so other members lose access; "+
			"to keep it, update it again with %[1]s", n.Flag)
	case pipeline.EitherDay:
		return "--cron restricts both the day and the weekday, so the job runs when either one matches"
	case pipeline.VersionReplaced:
		if n.Serving {
			return fmt.Sprintf("job %s keeps serving until the new replicas are ready", n.Job)
		}
		return fmt.Sprintf("job %s has no ready replica, and ends when the new ones are ready", n.Job)
	}
	return termtext.Printable(fmt.Sprint(notice))
}

// ExplainUnsent adds the paths and a hint to a pipeline.UnsentError. It returns any other error unchanged.
func ExplainUnsent(err error) error {
	unsent, ok := errors.AsType[*pipeline.UnsentError](err)
	if !ok {
		return err
	}
	problem, hint := wordUnsent(unsent)
	return cause.WithHint(cause.Reword(err, problem), hint)
}

func wordUnsent(err *pipeline.UnsentError) (problem, hint string) {
	paths, hint := DescribeUnsent(err.Paths, "before the script, add")
	return err.Error() + ": " + paths, hint
}

// DescribeUnsent returns a list of some paths, and a hint with the flags that provide them after the given words.
func DescribeUnsent(unsent []script.Unsent, lead string) (paths, hint string) {
	var names, all []string
	for _, u := range unsent {
		names = append(names, u.Path)
		for _, flag := range u.Flags {
			if !slices.Contains(all, flag) {
				all = append(all, flag)
			}
		}
	}
	hint = lead + " " + strings.Join(all, " ")
	if slices.ContainsFunc(unsent, hasNoFlag) {
		hint = "only a project gets such paths, and this directory cannot be one; submit the script from a directory of its own"
	}
	return termtext.Printable(quantity.JoinUpTo(names, ", ", maxNamedPaths)), termtext.Printable(hint)
}

func hasNoFlag(u script.Unsent) bool { return len(u.Flags) == 0 }
