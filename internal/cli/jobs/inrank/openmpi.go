package inrank

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
)

// Open MPI waits for its processes, but not for the ssh that has started their daemon. If a script bypasses
// the shim mpirun, as by an absolute path, each process must therefore hand over its files before it counts as ended.
const (
	processCommand = "mpi-process"
	agentVar       = "OMPI_MCA_orte_fork_agent" // version 4 starts each process through this command
)

var startsDaemon = regexp.MustCompile(`\b(orted|prted)\b.* --?(prte)?mca `)

// wrapProcesses makes the daemon that some code starts run its processes through runAndShare, or fails.
func wrapProcesses(caller variables, code string) error {
	isVersion4 := strings.Contains(code, "orte_hnp_uri")
	if !isVersion4 || strings.Contains(code, "fork_agent") {
		return errors.New("this mpirun would return before the other nodes' files arrive; " +
			"call it without a path, and keep the directory .meshnode-slurm first in PATH")
	}
	caller[agentVar] = caller["MESHNODE_PROGRAM"] + " " + rankenv.Argument + " " + processCommand
	return nil
}

// runAndShare runs a program, and then makes the first rank fetch this one's files.
func (a *attempt) runAndShare(ctx context.Context, words []string) (status int, err error) {
	if len(words) == 0 {
		return 0, errors.New(processCommand + " needs a program")
	}
	cmd := exec.Command(words[0], words[1:]...) // Open MPI signals the whole group
	if errors.Is(cmd.Err, exec.ErrDot) {
		cmd.Err = nil
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		return 0, err
	}
	if end := cmd.ProcessState.Sys().(syscall.WaitStatus); end.Signaled() {
		const signalBase = 128
		return signalBase + int(end.Signal()), nil
	}
	if status = cmd.ProcessState.ExitCode(); status != 0 { // the others may hang until Open MPI learns of it
		return status, nil
	}
	return a.askForPull(ctx)
}

// askForPull runs the command pull on the first rank. Callers take turns, because that has a limit on its sessions.
func (a *attempt) askForPull(ctx context.Context) (status int, err error) {
	unlock, err := lockDir(rankenv.Bin(os.Getenv(rankenv.DirVar)))
	if err != nil {
		return 0, err
	}
	defer unlock()
	if err := os.Chdir(os.Getenv(sharedVar)); err != nil {
		return 0, err
	}
	r := enter.Request{Stdout: os.Stdout, Stderr: os.Stderr}
	if r.Stdin, err = os.Open(os.DevNull); err != nil {
		return 0, err
	}
	defer r.Stdin.Close()
	return a.start(ctx, 0, currentVariables(), r, func(*move) string {
		return `exec "$MESHNODE_PROGRAM" ` + rankenv.Argument + " pull rank" + strconv.Itoa(a.own)
	})
}
