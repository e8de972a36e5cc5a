package checkpoint

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestReportHasTheReturnedFiles(t *testing.T) {
	resume(t, func(s *script) {
		s.send("kept", "used")
		s.saver.dir.Returns = []shellcmd.Return{{Glob: shellcmd.Everything}}
		s.write("out/a", "out/empty/", "b")
		jobtest.Must(s.t, os.Remove(s.path("used")))
		jobtest.Must(s.t, os.Symlink("/elsewhere", s.path("out/link")))
		s.checkpoint("1")
		s.exit()
	}, func(s *script) {
		for _, c := range []struct{ returns, as, want, warning string }{
			{"**", "**", "b=b out/a=out/a out/empty= -used", "its last checkpoint"},
			{"out kept", "task-1/out task-1/kept", "task-1/out/a=out/a task-1/out/empty=", "which lacks kept"},
		} {
			e := &shellcmd.Command{Returns: strings.Fields(c.returns), ReturnAs: strings.Fields(c.as), Patterns: true, Changes: true}
			var report, got bytes.Buffer
			jobtest.Must(s.t, s.Report(s.t.Context(), s.root, e, &report))

			end, err := shellcmd.ReadReport(bufio.NewReader(&report), shellcmd.Sink{File: func(f shellcmd.File) (io.WriteCloser, error) {
				if f.Removed {
					got.WriteString(" -" + f.Name)
				} else {
					got.WriteString(" " + f.Name + "=")
				}
				return keepOpen{&got}, nil
			}})
			jobtest.Must(s.t, err)
			if got.String() != " "+c.want || !end.Failed() || !strings.HasSuffix(end.Warnings[0], c.warning) {
				s.t.Errorf("--return %s gives %q and %+v, want %q", c.returns, &got, end, c.want)
			}
		}
	})
}
