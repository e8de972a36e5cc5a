package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/restart"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// A node restarts by executing a program in its own process. Its children, its service manager and its terminal thus
// notice nothing. A restart has these steps:
//
//  1. The new program runs [Check] in a child process. If that fails, nothing has changed.
//  2. The node detaches its scripts, closes, and executes the new program.
//  3. That program starts. It opens the store, which may migrate it, only after it has taken all else that it needs.
//     If it fails, it executes the previous program again; see [Inheritance].
//  4. The program that has started adopts the scripts. Nothing that can fail a start may follow this.

const (
	// CheckFlag makes start call Check, print the newest handover.Format that it reads, and exit.
	CheckFlag    = "check-restart"
	checkTimeout = 30 * time.Second
)

// restarter answers route.Restart.
type restarter struct {
	*restart.Service
	options *Options
	node    *node.Node
	program *ownProgram

	isBusy atomic.Bool     // a restart or an adoption is under way
	next   chan *successor // receives the restart that has begun
}

func newRestarter(o *Options) *restarter {
	r := &restarter{Service: restart.New(o.Inherited.handedOver()), options: o, program: openOwnProgram(), next: make(chan *successor, 1)}
	r.isBusy.Store(true)
	return r
}

func (r *restarter) register(mux *http.ServeMux) { route.Restart.Handle(mux, r.restart) }

// adopt continues the scripts of an earlier process, and tells the command that has asked for the restart.
func (r *restarter) adopt(ctx context.Context, process *processLock) {
	outcome := r.Adopt(ctx)
	r.isBusy.Store(false)
	process.update(func(p *Process) {
		p.Restart = outcome
		p.RestartFailure = r.options.Inherited.failure()
	})
}

func (r *restarter) restart(ctx context.Context, o api.RestartOptions) (plan api.Restart, err error) {
	if !r.isBusy.CompareAndSwap(false, true) {
		return plan, cause.Reword(api.ErrInput, "the node is restarting already")
	}
	defer func() { r.isBusy.Store(plan.Began) }()
	if r.node.Draining() {
		return plan, cause.Reword(api.ErrInput, "the node is draining, and a restart would return it to service")
	}
	args := append([]string{"start"}, r.options.Given.Without("join", "join-file").Strings()...)
	if err := checkProgram(ctx, o.Program, args); err != nil {
		return plan, err
	}
	previous, err := r.program.withSettings(r.settings())
	if err != nil {
		return plan, err
	}
	file, err := newStateFile(r.options.Config.Dir)
	if err != nil {
		return plan, fmt.Errorf("creating a file for the handover: %w", err)
	}

	plan, err = r.Prepare(ctx, o.Now, r.options.StopTimeout, func(ctx context.Context) error { return detachJobs(ctx, r.node) })
	if !plan.Began {
		return plan, errors.Join(err, file.Close())
	}
	next := &successor{program: o.Program, args: args, state: r.Detach(), file: file}
	next.state.Previous = previous
	if err := localapi.BeginRestart(r.options.Config.Dir); err != nil {
		r.options.Config.Logger.Warn("commands will not wait for the restart", "err", err)
	}
	r.next <- next
	return plan, nil
}

// settings returns the flags that start the node as it is now. They include its name and its region, because a start
// that fails may have stored others.
func (r *restarter) settings() []string {
	st := r.node.Status()
	return append(slices.Clip(r.options.Effective), "--name="+st.Name, "--region="+st.Region)
}

// checkProgram fails unless a program accepts the node's settings, and can adopt its scripts.
func checkProgram(ctx context.Context, program string, args []string) error {
	if !filepath.IsAbs(program) {
		return fmt.Errorf("%w: the path of the program must be absolute", api.ErrInput)
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	check := exec.CommandContext(ctx, program, append(slices.Clip(args), "--"+CheckFlag)...)
	check.WaitDelay = time.Second
	out, err := check.Output()
	format, _ := strconv.Atoi(strings.TrimSpace(string(out)))

	why := "it is of an earlier release, which cannot take over from this one"
	switch exit, ran := errors.AsType[*exec.ExitError](err); {
	case err == nil && format >= handover.Format:
		return nil
	case ran && len(exit.Stderr) > 0:
		first, _, _ := strings.Cut(string(exit.Stderr), "\n")
		why = strings.TrimPrefix(first, "meshnode: ")
	case err != nil:
		why = err.Error()
	}
	return cause.Reword(api.ErrInput, fmt.Sprintf("the node goes on as it is, because %s would not start: %s", program, why))
}
