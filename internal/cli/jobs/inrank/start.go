package inrank

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
	"github.com/meshnode/meshnode/protocol"
)

// setupVar carries the code that sets the caller's variables. In the command, other users could read their values.
const setupVar = "MESHNODE_CALLER"

// start runs shell code on a rank, in this process's directory and with the variables that the caller has set.
func (a *attempt) start(ctx context.Context, rank int, caller variables, r enter.Request, code func(*move) string) (status int, err error) {
	dir, err := os.Getwd()
	if err != nil {
		return 0, err
	}
	own, err := a.ownVariables(ctx)
	if err != nil {
		return 0, err
	}
	client, err := a.connect(ctx, rank)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	other, err := initialVariables(client)
	if err != nil {
		return 0, fmt.Errorf("rank %d: %w", rank, err)
	}
	m := newMove(own, other)
	setup := m.setup(caller, dir)
	if len(setupVar)+len(setup) >= protocol.MaxEnvBytes {
		return 0, fmt.Errorf("the variables that the script has set exceed %d bytes; unset some", protocol.MaxEnvBytes)
	}
	r.Env = map[string]string{setupVar: setup}
	r.Command = `eval "$` + setupVar + `"; unset ` + setupVar + "\n" + code(m)
	session, err := enter.OpenOn(client, r)
	if err != nil {
		return 0, fmt.Errorf("rank %d: %w", rank, err)
	}
	return session.Run(ctx)
}

// ownVariables returns the initial variables of this rank. Callers take turns, because mpirun starts an ssh for every
// rank at once, and a task has a limit on its sessions.
func (a *attempt) ownVariables(ctx context.Context) (variables, error) {
	unlock, err := lockDir(os.Getenv(rankenv.DirVar))
	if err != nil {
		return nil, err
	}
	defer unlock()
	client, err := a.connect(ctx, a.own)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return initialVariables(client)
}

// initialVariables returns the variables with which a rank starts its script and its sessions.
func initialVariables(client *ssh.Client) (variables, error) {
	session, err := client.NewSession()
	if err != nil {
		return nil, fmt.Errorf("opening a session: %w", err)
	}
	defer session.Close()
	session.Stderr = os.Stderr
	list, err := session.Output("command -p env -0")
	if err != nil {
		return nil, fmt.Errorf("reading its variables: %w", err)
	}
	return parseVariables(string(list)), nil
}

// lockDir waits until no other process has locked a directory.
func lockDir(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, cmp.Or(os.NewSyscallError("flock", err), f.Close())
	}
	return func() { f.Close() }, nil
}
