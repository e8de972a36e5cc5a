// Package inrank is what the meshnode program does inside a rank of a job: it is the ssh that leads to the other
// ranks, and it starts the processes of srun there. See docs/reference/ranks.md.
//
// It learns about its rank from the variables of package rankenv, and reaches the others through its node. A
// process calls [Main] once.
package inrank

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/internal/base/socketpath"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
)

// IsAsked reports whether this process was started as a command inside a rank.
func IsAsked() bool { return len(os.Args) > 2 && os.Args[1] == rankenv.Argument }

// Main runs that command, and returns its exit status. The commands are:
//
//	ssh [OPTIONS] HOST [CODE]   as OpenSSH's
//	run HOST WORD...            runs a program on a rank, and shares no files
//	push HOST..., pull HOST...  share the working directory with ranks
//	finish                      does so for the last time
//	serve-files                 is the other end of those three
//	mpi-process WORD...         runs a process of Open MPI, and then has the first rank pull
func Main(ctx context.Context) int {
	status, err := dispatch(ctx, os.Args[2], os.Args[3:])
	if signaled, is := errors.AsType[*clierr.SignalError](err); is {
		return clierr.ExitStatus(signaled)
	} else if err != nil {
		enter.Notes(os.Stderr)(err.Error())
		return enter.StatusFailure
	}
	return status
}

func dispatch(ctx context.Context, command string, args []string) (status int, err error) {
	a, err := currentAttempt()
	if err != nil {
		return 0, err
	}
	switch command {
	case "ssh":
		return a.ssh(ctx, args)
	case "run":
		return a.run(ctx, args)
	case "push":
		return 0, a.shareWithHosts(ctx, args, push)
	case "pull":
		return 0, a.shareWithHosts(ctx, args, pull)
	case "finish":
		return 0, a.finishSharing(ctx)
	case processCommand:
		return a.runAndShare(ctx, args)
	case "serve-files":
		return 0, serveFiles()
	}
	return 0, fmt.Errorf("a rank has no command %q", command)
}

// attempt is what a rank knows of the ranks that run with it.
type attempt struct {
	own    int
	hosts  []string
	socket string
}

func currentAttempt() (*attempt, error) {
	own, err := strconv.Atoi(os.Getenv(rankenv.IndexVar))
	a := &attempt{own: own, hosts: strings.Split(os.Getenv(rankenv.HostsVar), ","), socket: os.Getenv(rankenv.SocketVar)}
	if err != nil || a.socket == "" {
		return nil, fmt.Errorf("this command needs the variables of a job with --nodes, such as %s; do not remove them", rankenv.SocketVar)
	}
	return a, nil
}

// rankOf returns the rank that a host name stands for, or -1.
func (a *attempt) rankOf(host string) int {
	for rank := range a.hosts {
		if host == a.hosts[rank] || host == "rank"+strconv.Itoa(rank) {
			return rank
		}
	}
	own, _ := os.Hostname() // without it, only the other names count
	if host != "" && slices.Contains([]string{"localhost", "127.0.0.1", own}, host) {
		return a.own
	}
	return -1
}

func (a *attempt) noRank(host string) error {
	return fmt.Errorf("%q is not a rank of this job, whose hosts are %s", host, strings.Join(a.hosts, ", "))
}

// connect returns a connection to a rank's SSH server. It is closed when ctx is done, unless connect has returned.
func (a *attempt) connect(ctx context.Context, rank int) (*ssh.Client, error) {
	socket, release, err := socketpath.In(filepath.Split(a.socket))
	if err != nil {
		return nil, err
	}
	defer release()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, fmt.Errorf("reaching this rank's node: %w", err)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, _ = fmt.Fprintln(conn, rank) // the handshake fails too
	client, err := sshclient.New(conn)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, fmt.Errorf("cannot enter rank %d, whose script has probably ended; with --first-only it would stay: %w", rank, err)
	}
	return client, nil
}
