package sshserver

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/protocol"
)

func refusedAs(err error, reason ssh.RejectionReason) bool {
	refusal, refused := errors.AsType[*ssh.OpenChannelError](err)
	return refused && refusal.Reason == reason
}

func TestRights(t *testing.T) {
	w := newWorker(t, shared())
	if _, err := w.enter(dave, request); !errors.Is(err, api.ErrNoAccess) {
		t.Errorf("a member without a share got %v", err)
	}
	if _, err := w.enter(alice, Request{Job: request.Job, Task: protocol.Key{Index: 1}}); !errors.Is(err, ErrNotRunning) {
		t.Errorf("entering another task: %v", err)
	}
	for who, hasShell := range map[peer.ID]bool{alice: true, bob: true, carol: false} {
		client := w.client(who)
		expect := func(what string, err error, allowed bool) {
			if allowed && err != nil || !allowed && !refusedAs(err, ssh.Prohibited) {
				t.Errorf("%s, %s: got %v; want allowed = %t", who, what, err, allowed)
			}
		}
		for address, allowed := range map[string]bool{
			"localhost:8000": true, "127.0.0.1:0": true, "localhost:9000": hasShell, "example.invalid:8000": false,
		} {
			_, err := client.Dial("tcp", address)
			expect(address, err, allowed)
		}
		_, err := client.NewSession()
		expect("a session", err, hasShell)
		if _, err := client.Dial("unix", "socket"); !refusedAs(err, ssh.UnknownChannelType) {
			t.Errorf("forwarding to a Unix socket: %v", err)
		}
		if _, err := client.Listen("tcp", "127.0.0.1:0"); err == nil {
			t.Error("the server listens for a client")
		}
	}
}

func TestRemovedMembersSessionsEnd(t *testing.T) {
	w := newWorker(t, shared())
	client, stays := w.client(bob), w.client(alice)
	session, err := client.NewSession()
	ok(t, err)
	_, err = session.StdinPipe()
	ok(t, err)
	ok(t, session.RequestPty("xterm", 24, 80, nil))
	ok(t, session.Shell())
	_, err = client.Dial("tcp", "localhost:8000")
	ok(t, err)
	eventually(t, "both are listed", func() bool { return len(w.sessions()) == 2 })
	for _, kind := range []api.SessionKind{api.SessionShell, api.SessionForward} {
		if !slices.ContainsFunc(w.sessions(), func(s Session) bool { return s.Member == bob && s.Kind == kind && !s.Since.IsZero() }) {
			t.Errorf("no %s in %v", kind, w.sessions())
		}
	}

	w.removed.Store(bob, true)
	(<-w.task.processes).expect(t, "hangup")
	if _, missing := errors.AsType[*ssh.ExitMissingError](session.Wait()); !missing {
		t.Error("the session has an exit status")
	}
	eventually(t, "nothing is left", func() bool { return len(w.sessions()) == 0 && w.task.sockets.Load() == 0 })
	if _, err := w.enter(bob, request); !errors.Is(err, api.ErrNoAccess) {
		t.Errorf("entering again: %v", err)
	}
	_, err = stays.NewSession()
	ok(t, err)
}

func TestCommand(t *testing.T) {
	w := newWorker(t, shared())
	client := w.client(alice)
	session, err := client.NewSession()
	ok(t, err)
	input := strings.Repeat("input", 1<<20) // more than a channel's window
	var stdout, stderr strings.Builder
	session.Stdin, session.Stdout, session.Stderr = strings.NewReader(input), &stdout, &stderr
	ok(t, session.Setenv("A", "b"))
	if session.Setenv("A=", "b") == nil || session.Setenv("B", strings.Repeat("b", protocol.MaxEnvBytes)) == nil {
		t.Error("a bad variable was accepted")
	}
	exit, _ := errors.AsType[*ssh.ExitError](session.Run("cat"))
	if exit == nil || exit.ExitStatus() != 3 || stdout.String() != input || stderr.String() != "warning" {
		t.Errorf("got %v, %d bytes of output, and %q", exit, stdout.Len(), stderr.String())
	}
	if r := (<-w.task.processes).request; r.Command != "cat" || r.Terminal != nil || !slices.Equal(r.Env, []string{"A=b"}) {
		t.Errorf("the task got %+v", r)
	}

	session, err = client.NewSession()
	ok(t, err)
	output, err := session.CombinedOutput("unstartable")
	exit, _ = errors.AsType[*ssh.ExitError](err)
	if exit == nil || exit.ExitStatus() != statusFailed || !strings.Contains(string(output), attach.ErrTooMany.Error()) {
		t.Errorf("a command that cannot start: %v, %q", err, output)
	}

	session, err = client.NewSession()
	ok(t, err)
	if session.RequestSubsystem("other") == nil {
		t.Error("an unknown subsystem has started")
	}
	ok(t, session.RequestSubsystem("sftp"))
	if r := (<-w.task.processes).request; r.Kind != attach.SFTP {
		t.Errorf("the task got %+v", r)
	}
}

func TestTerminal(t *testing.T) {
	for isShell, kind := range map[bool]attach.Kind{false: attach.Command, true: attach.Shell} {
		m := shared()
		m.Access.Shell = isShell
		w := newWorker(t, m)
		session, err := w.client(alice).NewSession()
		ok(t, err)
		ok(t, session.RequestPty("xterm", 24, 80, nil))
		ok(t, session.Shell())
		p := <-w.task.processes
		want := attach.Terminal{Term: "xterm", Size: attach.Size{Rows: 24, Cols: 80}}
		if p.request.Kind != kind || *p.request.Terminal != want {
			t.Errorf("the task got %+v with %+v", p.request, p.request.Terminal)
		}
		ok(t, session.WindowChange(50, 132))
		p.expect(t, "50 rows, 132 columns")
		ok(t, session.Signal(ssh.SIGTERM))
		if exit, _ := errors.AsType[*ssh.ExitError](session.Wait()); exit == nil || exit.Signal() != "TERM" {
			t.Errorf("got %v, want the signal", exit)
		}
	}
}

func TestSessionOutlivesItsTaskUntilItHasReported(t *testing.T) {
	w := newWorker(t, shared())
	client := w.client(alice)
	session, err := client.NewSession()
	ok(t, err)
	stdin, err := session.StdinPipe()
	ok(t, err)
	var stdout strings.Builder
	session.Stdout = &stdout
	ok(t, session.Start("cat"))
	close(w.task.done)
	_, err = io.WriteString(stdin, "last words")
	ok(t, errors.Join(err, stdin.Close()))
	if exit, _ := errors.AsType[*ssh.ExitError](session.Wait()); exit == nil || stdout.String() != "last words" {
		t.Errorf("got %v and %q", exit, stdout.String())
	}
	_ = client.Wait() // the server ends the connection
}

func TestLimits(t *testing.T) {
	w := newWorker(t, shared())
	client := w.client(alice)
	for range attach.MaxSessions {
		_, err := client.NewSession()
		ok(t, err)
	}
	if _, err := client.NewSession(); !refusedAs(err, ssh.ResourceShortage) {
		t.Errorf("one session too many: %v", err)
	}
	for range MaxConnections {
		stream, err := w.enter(bob, request)
		ok(t, err)
		context.AfterFunc(t.Context(), func() { _ = stream.Close() })
	}
	if _, err := w.enter(bob, request); !errors.Is(err, ErrBusy) {
		t.Errorf("one connection too many: %v", err)
	}
	near, far, err := socketPair()
	ok(t, err)
	defer near.Close()
	w.Serve(t.Context(), fakeStream{far, bob})
	if err := Enter(near, request); !errors.Is(err, ErrBusy) {
		t.Errorf("a refusal that precedes the request: %v", err)
	}
	w.client(carol)
}
