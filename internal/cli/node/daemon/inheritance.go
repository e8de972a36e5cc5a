package daemon

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/restart"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// Inheritance is what the previous program of this process has handed over in a restart. It is nil after an ordinary
// start, and its methods accept that. They are safe for concurrent use.
//
// Invariant: until settle is called, nothing has touched the scripts, so the previous program can still adopt them.
// A restart falls back at most once.
type Inheritance struct {
	state *handover.State // never modified
	dir   string
	args  []string // with which the previous program has executed this one

	mu        sync.Mutex
	isSettled bool
}

// Inherit returns the value for Options.Inherited. It must be called once, before the process starts any other.
func Inherit(home config.Home) (*Inheritance, error) {
	text := os.Getenv(stateVariable)
	if text == "" {
		return nil, nil
	}
	_ = os.Unsetenv(stateVariable) // cannot fail for a valid name
	fd, err := strconv.Atoi(text)
	if err != nil {
		return nil, fmt.Errorf("%s must not be set", stateVariable)
	}
	dir, err := home.Path()
	if err != nil {
		return nil, err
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

	if state.Failure != "" { // Linux has named the process after a descriptor, if that was executed
		_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(os.Args[0])), 0)
	}
	return &Inheritance{state: state, dir: dir, args: os.Args[1:]}, nil
}

func (h *Inheritance) handedOver() *handover.State {
	if h == nil {
		return nil
	}
	return h.state
}

// failure returns why the restart has fallen back to this program, or "" if it has not.
func (h *Inheritance) failure() string {
	if h == nil {
		return ""
	}
	return h.state.Failure
}

// PreviousSettings returns the flags that this program had before a restart that has fallen back to it, or nil.
func (h *Inheritance) PreviousSettings() (flags []string) {
	if h.failure() == "" || h.state.Previous == nil {
		return nil
	}
	for _, flag := range h.state.Previous.Settings {
		flags = append(flags, string(flag))
	}
	return flags
}

// settle gives up the way back, because the node has started.
func (h *Inheritance) settle() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isSettled = true
	if h.state.Previous != nil {
		_ = syscall.Close(h.state.Previous.Program) // nothing was written
	}
}

// FallBack executes the previous program with its settings, because this one has failed to start. If there is no way
// back, it returns the error with which the process must exit.
func (h *Inheritance) FallBack(failure error) error {
	if h == nil {
		return failure
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.isSettled || h.state.Previous == nil:
		return failure
	case h.state.Failure != "":
		return fmt.Errorf("%s; the previous program could not start again either: %w", h.state.Failure, failure)
	}

	why := strings.ToValidUTF8(failure.Error(), "\uFFFD")
	fmt.Fprintf(os.Stderr, "meshnode: the restart failed, so the node returns to its previous program and settings: %s\n", termtext.Printable(why))
	err := h.executePrevious(why)
	return fmt.Errorf("%w; the previous program could not start again either: %w", failure, err)
}

func (h *Inheritance) executePrevious(failure string) error {
	program, err := pathOfPrevious(h.state.Previous, h.dir)
	if err != nil {
		return err
	}
	file, err := newStateFile(h.dir)
	if err != nil {
		return err
	}

	state := *h.state
	state.Failure = failure
	state.Boot = restart.NewBoot()   // other nodes may have seen this one come and go
	_ = localapi.BeginRestart(h.dir) // otherwise commands fail for a moment instead of waiting
	next := &successor{program: program, name: string(state.Previous.Path), args: h.args, state: &state, file: file}
	return next.execute()
}

// mayFallBack reports whether FallBack would execute the previous program.
func (h *Inheritance) mayFallBack() bool {
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.isSettled && h.state.Previous != nil && h.state.Failure == ""
}

// FallBackOnPanic must be deferred by each goroutine that takes part in a start. It does not close the node, whose
// state is unknown, so the previous program finds the directory as after a crash.
func (h *Inheritance) FallBackOnPanic() {
	if !h.mayFallBack() {
		return
	}
	if value := recover(); value != nil {
		fmt.Fprintf(os.Stderr, "panic: %v\n\n%s", value, debug.Stack())
		panic(h.FallBack(fmt.Errorf("the program has crashed: %v", value)))
	}
}
