package main

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// readerCheck is the interval between two checks that the output still has a reader.
const readerCheck = 500 * time.Millisecond

// readerIsGone reports whether out is a pipe whose other end is closed.
func readerIsGone(out io.Writer) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	state := []unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(state, 0)
	return err == nil && state[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

func newEvents(a *app) *cobra.Command {
	var q route.LastEvents
	cmd := a.define(command{
		use:   "events",
		short: "Follow ended jobs, crash loops, lost nodes and missing copies",
		details: `It prints this node's last events, then those that it has missed, and then new ones until
you press Ctrl-C. Events begin when a node first has a listener. To run a command for each,
set on-event in config.yaml. See docs/reference/events.md.`,
		example: "meshnode events\nmeshnode events --json --last 0",
		json:    true,
		check: func(*invocation) error {
			if q.Last < 0 {
				return errors.New("--last must not be negative")
			}
			return nil
		},
		onNode: func(x *invocation) error {
			ctx, cancel := context.WithCancel(x.ctx)
			defer cancel()
			go func() { // on a quiet mesh, no write would fail
				for lifetime.Sleep(ctx, readerCheck) {
					if readerIsGone(x.out) {
						cancel()
					}
				}
			}()

			_, err := route.Events.Call(ctx, x.node, q, func(e api.MeshEvent) error {
				if x.json {
					return render.JSONLine(x.out, e)
				}
				text := e.Text
				if e.Job.Defined() {
					text += " (" + e.Job.String() + ")"
				}
				return x.printf("%s  %-14s  %s\n", e.Time.Local().Format(time.DateTime), e.Kind, termtext.Printable(text))
			})
			if ctx.Err() != nil && x.ctx.Err() == nil {
				return clierr.WithStatus(clierr.Printed(syscall.EPIPE), clierr.StatusSignal+int(syscall.SIGPIPE))
			}
			return err
		},
	})
	cmd.Flags().IntVar(&q.Last, "last", 20, "number of recorded events to print first")
	return cmd
}
