// Command meshnode runs and controls a node of a leaderless compute mesh. "meshnode start" runs a
// node, and the other commands call the node that runs in the same directory.
//
// This package declares the commands (see [command]), their flags and output. Their logic is in the
// packages under internal/cli. Results go to standard output, and progress and errors to standard
// error. The exit status is 0 for success, 1 for failure, 2 for a usage error, 3 for a node that
// was removed from its mesh, and 128 plus the signal's number after a signal.
//
// A command runs in one goroutine. Only progress callbacks come from others.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/inrank"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/sftp"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/node"
)

func main() {
	sftp.ServeIfChild()
	node.ServeChild()
	receive.ServeIfAsked()
	os.Exit(run())
}

// run runs the command in os.Args and returns its exit status.
func run() int {
	ctx, end := untilSignal()
	defer end()
	if inrank.IsAsked() {
		return inrank.Main(ctx)
	}
	if daemon.IsTemporary() {
		err := daemon.ServeTemporary(ctx)
		if err != nil {
			fmt.Fprintln(os.Stderr, "meshnode:", err)
		}
		return clierr.ExitStatus(err)
	}
	a := &app{}
	return a.execute(ctx, newRoot(a))
}

// execute runs the command line of a's root command, and returns its exit status.
func (a *app) execute(ctx context.Context, root *cobra.Command) int {
	var failed error
	guard(root, &failed)
	err := clierr.Usage(root, root.ExecuteContext(ctx)) // cobra only rejects command lines
	if err == nil {
		err = failed
	}
	if a.runsJob {
		err = advice.NoNodeForJob(a.Home, err)
	}
	advice.PrintError(os.Stderr, a.Home, err)
	if a.ownNode != nil {
		if err := a.ownNode.Close(); err != nil {
			fmt.Fprintln(os.Stderr, "meshnode: warning:", err)
		}
	}
	return clierr.ExitStatus(err)
}

// sameSignal is the period in which a repeated signal counts as the first. Tools such as timeout(1)
// signal both the process and its group.
const sameSignal = 250 * time.Millisecond

// untilSignal returns a context that the first SIGINT or SIGTERM cancels, with the signal as its
// cause. A second signal after sameSignal kills the process.
func untilSignal() (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	done := make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		select {
		case s := <-signals:
			cancel(&clierr.SignalError{Signal: s.(syscall.Signal)})
			time.AfterFunc(sameSignal, func() { signal.Reset(os.Interrupt, syscall.SIGTERM) })
		case <-done:
		}
	}()
	return ctx, func() { close(done); cancel(nil) }
}

// untilHangup returns a context that SIGHUP also cancels, unless that signal is ignored, as under
// nohup(1).
func untilHangup(ctx context.Context) (context.Context, func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
