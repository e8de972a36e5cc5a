package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/restart"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// A node restarts by executing a program in its own process. Its children, its service manager and its terminal thus
// notice nothing.

const (
	// CheckFlag makes start check its settings, print the newest handover.Format that it reads, and exit.
	CheckFlag    = "check-restart"
	checkTimeout = 30 * time.Second
	// stateVariable holds the descriptor of the file with the handover.State.
	stateVariable = "MESHNODE_HANDOVER"
)

// Inherit returns the value for Options.Inherited. It must be called once, before the process starts any other.
func Inherit() (*handover.State, error) {
	text := os.Getenv(stateVariable)
	if text == "" {
		return nil, nil
	}
	_ = os.Unsetenv(stateVariable) // cannot fail for a valid name
	fd, err := strconv.Atoi(text)
	if err != nil {
		return nil, fmt.Errorf("%s must not be set", stateVariable)
	}

	f := os.NewFile(uintptr(fd), "handover")
	defer f.Close()
	encoded, err := io.ReadAll(f)
	var state *handover.State
	if err == nil {
		state, err = handover.Decode(encoded)
	}
	if err != nil {
		return nil, fmt.Errorf("reading what the node's earlier process has handed over: %w", err)
	}
	for _, fd := range state.Descriptors() {
		syscall.CloseOnExec(fd)
	}
	return state, nil
}

// restarter answers route.Restart.
type restarter struct {
	*restart.Service
	options *Options
	node    *node.Node

	isBusy atomic.Bool     // a restart or an adoption is under way
	next   chan *successor // receives the restart that has begun
}

func newRestarter(o *Options) *restarter {
	r := &restarter{Service: restart.New(o.Inherited), options: o, next: make(chan *successor, 1)}
	r.isBusy.Store(true)
	return r
}

func (r *restarter) register(mux *http.ServeMux) { route.Restart.Handle(mux, r.restart) }

// adopt continues the scripts of an earlier process, and tells the command that has asked for the restart.
func (r *restarter) adopt(ctx context.Context, process *processLock) {
	outcome := r.Adopt(ctx)
	r.isBusy.Store(false)
	process.update(func(p *Process) { p.Restart = outcome })
}

func (r *restarter) restart(ctx context.Context, o api.RestartOptions) (plan api.Restart, err error) {
	if !r.isBusy.CompareAndSwap(false, true) {
		return plan, cause.Reword(api.ErrInput, "the node is restarting already")
	}
	defer func() { r.isBusy.Store(plan.Began) }()
	if r.node.Draining() {
		return plan, cause.Reword(api.ErrInput, "the node is draining, and a restart would return it to service")
	}
	if err := checkProgram(ctx, o.Program, r.options.Args); err != nil {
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
	next := &successor{program: o.Program, args: r.options.Args, state: r.Detach(), file: file}
	if err := localapi.BeginRestart(r.options.Config.Dir); err != nil {
		r.options.Config.Logger.Warn("commands will not wait for the restart", "err", err)
	}
	r.next <- next
	return plan, nil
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

	why := "it cannot adopt the scripts of this release"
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

// successor is the next program of this process.
type successor struct {
	program string
	args    []string
	state   *handover.State
	file    *os.File // for the state
}

// execute replaces the program of this process, and returns only if it cannot. The node must be closed.
func (s *successor) execute() error {
	if _, err := s.file.WriteAt(protocol.Encode(s.state), 0); err != nil {
		return fmt.Errorf("writing the handover: %w", err)
	}
	stateFD := int(s.file.Fd())
	for _, fd := range append(s.state.Descriptors(), stateFD) {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, 0); err != nil {
			return fmt.Errorf("keeping a descriptor open: %w", err)
		}
	}

	env := append(os.Environ(), stateVariable+"="+strconv.Itoa(stateFD))
	err := syscall.Exec(s.program, append([]string{s.program}, s.args...), env)
	return errors.Join(fmt.Errorf("executing %s: %w", s.program, err), s.file.Close())
}
