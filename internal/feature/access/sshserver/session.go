package sshserver

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// statusFailed is the exit status of a session whose command did not start or was cut off, as in OpenSSH.
const statusFailed = 255

// endOfWrite is the request with which OpenSSH says that nothing reads the output anymore.
const endOfWrite = "eow@openssh.com"

// session is a session channel (RFC 4254, section 6). Only the goroutine that reads its requests
// changes its fields, and none after the start.
type session struct {
	*connection
	channel ssh.Channel

	request  attach.Request
	envBytes int
	started  bool
	process  *Process // nil before the start, and if that has failed
	startErr error
}

func (c *connection) serveSession(ctx context.Context, request ssh.NewChannel) *ssh.OpenChannelError {
	if c.right < rights.Shell {
		return refuse(ssh.Prohibited, "the job shares only its port with this node, and no shell")
	}
	if !c.run.channels.TryAcquire(1) {
		return refuse(ssh.ResourceShortage, "the task already has %d sessions", attach.MaxSessions)
	}
	defer c.run.channels.Release(1)
	if channel, requests, err := request.Accept(); err == nil {
		s := &session{connection: c, channel: channel}
		s.serve(ctx, requests)
	}
	return nil
}

// serve handles requests until the channel is closed, and then hangs up.
func (s *session) serve(ctx context.Context, requests <-chan *ssh.Request) {
	var copying sync.WaitGroup
	defer copying.Wait()
	for r := range requests {
		wasStarted := s.started
		_ = r.Reply(s.handle(ctx, r), nil) // it fails only if the client has gone
		if s.started && !wasStarted {      // the reply must precede the output
			copying.Go(s.copyInput)
			copying.Go(s.copyOutput)
		}
	}
	if s.process != nil {
		_ = s.process.Close() // the client has gone
	}
}

// handle reports whether it has accepted a request.
func (s *session) handle(ctx context.Context, r *ssh.Request) bool {
	switch {
	case r.Type == "window-change":
		return s.resize(r.Payload)
	case r.Type == "signal":
		return s.signal(r.Payload)
	case r.Type == endOfWrite:
		return s.closeOutput()
	case s.started:
		return false
	case r.Type == "pty-req":
		return s.setTerminal(r.Payload)
	case r.Type == "env":
		return s.setEnv(r.Payload)
	case r.Type == sshclient.OpenShell:
		s.request.Opens = true
		return true
	case r.Type == "shell":
		if s.run.manifest.Access.Shell && s.request.Terminal != nil {
			s.request.Kind = attach.Shell
		}
	case r.Type == "exec":
		command, ok := parseString(r.Payload)
		if !ok {
			return false
		}
		s.request.Command = command
	case r.Type == "subsystem":
		if name, _ := parseString(r.Payload); name != "sftp" {
			return false
		}
		s.request.Kind = attach.SFTP
		s.request.Terminal = nil
	default:
		return false
	}
	// A refused request carries no reason, so a failure is reported like that of a command.
	s.started = true
	process, err := s.run.Start(ctx, s.request)
	s.process = process
	s.startErr = err
	return true
}

func parseString(payload []byte) (text string, ok bool) {
	var p struct{ Text string }
	err := ssh.Unmarshal(payload, &p)
	return p.Text, err == nil && !strings.ContainsRune(p.Text, 0)
}

func sizeOf(rows, cols uint32) attach.Size {
	return attach.Size{Rows: uint16(min(rows, math.MaxUint16)), Cols: uint16(min(cols, math.MaxUint16))}
}

func (s *session) setTerminal(payload []byte) bool {
	var p struct {
		Term                      string
		Cols, Rows, Width, Height uint32
		Modes                     string
	}
	if ssh.Unmarshal(payload, &p) != nil || len(p.Term) > protocol.MaxName || strings.ContainsRune(p.Term, 0) {
		return false
	}
	s.request.Terminal = &attach.Terminal{Term: p.Term, Size: sizeOf(p.Rows, p.Cols)}
	return true
}

func (s *session) setEnv(payload []byte) bool {
	var p struct{ Name, Value string }
	if ssh.Unmarshal(payload, &p) != nil {
		return false
	}
	variable := p.Name + "=" + p.Value
	wellFormed := p.Name != "" && !strings.Contains(p.Name, "=") && !strings.ContainsRune(variable, 0)
	fits := len(s.request.Env) < protocol.MaxEnv && s.envBytes+len(variable) <= protocol.MaxEnvBytes
	if !wellFormed || !fits {
		return false
	}
	s.request.Env = append(s.request.Env, variable)
	s.envBytes += len(variable)
	return true
}

func (s *session) resize(payload []byte) bool {
	var p struct{ Cols, Rows, Width, Height uint32 }
	if ssh.Unmarshal(payload, &p) != nil || s.request.Terminal == nil {
		return false
	}
	if !s.started {
		s.request.Terminal.Size = sizeOf(p.Rows, p.Cols)
		return true
	}
	return s.process != nil && s.process.Resize(sizeOf(p.Rows, p.Cols)) == nil
}

func (s *session) signal(payload []byte) bool {
	name, _ := parseString(payload)
	signal := unix.SignalNum("SIG" + name)
	return signal != 0 && s.process != nil && s.process.Signal(signal) == nil
}

// closeOutput makes the command's next write fail with SIGPIPE. A terminal cannot do that, so it is hung up.
func (s *session) closeOutput() bool {
	if s.process == nil {
		return false
	}
	if s.request.Terminal != nil {
		return s.channel.Close() == nil
	}
	return s.process.CloseStdout() == nil
}

func (s *session) copyInput() {
	if s.process == nil {
		return
	}
	_, _ = io.Copy(s.process.Stdin, s.channel) // a command need not read its input
	// A terminal has no end of input, and a lost connection must not log a kept shell out.
	if s.request.Terminal == nil {
		_ = s.process.Stdin.Close()
	}
}

// copyOutput sends the output and the exit status, and closes the channel. A write fails only if the
// client has gone, and serve then hangs up.
func (s *session) copyOutput() {
	defer s.channel.Close()
	exit, err := s.awaitExit()
	if err != nil {
		newline := "\n"
		if s.request.Terminal != nil { // the client's is in raw mode
			newline = "\r\n"
		}
		_, _ = fmt.Fprintf(s.channel.Stderr(), "meshnode: %v%s", err, newline)
		exit = attach.Exit{Status: statusFailed}
	}
	_ = s.channel.CloseWrite()
	kind, payload := exitRequest(exit)
	_, _ = s.channel.SendRequest(kind, false, payload)
}

// awaitExit copies the command's output, and returns how it ended.
func (s *session) awaitExit() (attach.Exit, error) {
	if s.startErr != nil {
		return attach.Exit{}, s.startErr
	}
	defer s.run.record(s.member, kindOf(s.request))()
	var stderr sync.WaitGroup
	stderr.Go(func() { _, _ = io.Copy(s.channel.Stderr(), s.process.Stderr) })
	_, _ = io.Copy(s.channel, s.process.Stdout)
	stderr.Wait()
	return s.process.Wait()
}

func kindOf(r attach.Request) api.SessionKind {
	switch {
	case r.Kind == attach.SFTP:
		return api.SessionFiles
	case r.Command != "":
		return api.SessionCommand
	}
	return api.SessionShell
}

// exitRequest returns the request that reports an exit.
func exitRequest(exit attach.Exit) (kind string, payload []byte) {
	status := exit.Status
	if exit.Signal != 0 {
		if name, named := strings.CutPrefix(unix.SignalName(exit.Signal), "SIG"); named {
			return "exit-signal", ssh.Marshal(struct {
				Signal            string
				CoreDumped        bool
				Message, Language string
			}{Signal: name})
		}
		status = 128 + int(exit.Signal) // as a shell reports it
	}
	return "exit-status", ssh.Marshal(struct{ Status uint32 }{uint32(status)})
}
