package nodeapi

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// echoVar makes the test binary an echo server on $PORT.
const echoVar = "ECHO_SERVER"

func serveEcho() {
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	for err == nil {
		var conn net.Conn
		if conn, err = listener.Accept(); err == nil {
			go func() {
				_, _ = io.Copy(conn, struct{ io.Reader }{conn})
				_ = conn.Close()
			}()
		}
	}
	log.Fatal(err)
}

// member is a node and a client of its socket.
type member struct {
	*node.Node
	socket *localapi.Client
}

func startMember(t *testing.T, inviter *node.Node, cfg node.Config) member {
	cfg.Dir, cfg.Listen, cfg.Slots, cfg.Testing = t.TempDir(), []string{"/ip4/127.0.0.1/tcp/0"}, 4, true
	var err error
	if inviter != nil {
		cfg.Join, err = inviter.Invite(api.InviteOptions{})
		ok(t, err)
	}
	n, err := node.Start(context.Background(), cfg)
	ok(t, err)
	t.Cleanup(func() { ok(t, n.Close()) })
	server, err := Listen(n, cfg.Dir, nil)
	ok(t, err)
	t.Cleanup(lifetime.Start(t.Context(), func(ctx context.Context) { _ = server.Run(ctx) }))
	socket, err := localapi.Dial(cfg.Dir)
	ok(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return member{n, socket}
}

// submit submits a job with a script for each command, which it numbers from 10.
func (m member) submit(t *testing.T, spec api.JobSpec, commands ...shellcmd.Command) protocol.CID {
	stage := api.StageSpec{
		Name: "script", Inputs: []string{filepath.Join(t.TempDir(), "commands")},
		Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: "script", Errands: true}},
	}
	var input []byte
	for i, c := range commands {
		start := len(input)
		c.Seq = 10 + i
		input = shellcmd.Append(input, &c)
		stage.Pieces = append(stage.Pieces, []api.Piece{{int64(start), int64(len(input) - start)}})
	}
	ok(t, os.WriteFile(stage.Inputs[0], input, 0o600))
	spec.Stages, spec.Policy.Script = []api.StageSpec{stage}, true
	job, err := m.Submit(t.Context(), spec, nil)
	ok(t, err)
	return job
}

func (m member) run(ctx context.Context, ref api.TaskRef, command string) (string, error) {
	stream, err := m.socket.OpenSSH(ctx, ref)
	if err != nil {
		return "", err
	}
	client, err := sshclient.New(stream)
	if err != nil {
		return "", err
	}
	defer client.Close()
	session, err := client.NewSession()
	if err != nil {
		return "", err
	}
	output, err := session.Output(command)
	return string(output), err
}

func (m member) echo(ctx context.Context, job string) error {
	conn, err := route.DialPort.Call(ctx, m.socket, route.Port{Job: job})
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte("ping"))
	reply := make([]byte, 4)
	if _, readErr := io.ReadFull(conn, reply); string(reply) != "ping" {
		return errors.Join(err, readErr, errors.New("no echo"))
	}
	return err
}

func TestEnteringScripts(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	laptop := startMember(t, nil, node.Config{Name: "laptop"})
	worker := startMember(t, laptop.Node, node.Config{Name: "worker", AllowExec: true})
	closed := startMember(t, laptop.Node, node.Config{Name: "closed", AllowExec: true, NoAccess: true})
	for _, m := range []member{laptop, worker, closed} {
		lifetime.Poll(ctx, 10*time.Millisecond, func() bool { return m.Status().Peers == 2 })
	}
	fails := func(t *testing.T, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	on := func(name string) protocol.Require { return protocol.Require{Nodes: []string{name}} }
	sleep := shellcmd.Command{Command: "exec sleep 120"}
	program, err := os.Executable()
	ok(t, err)
	echoServer, echoEnv := shellcmd.Command{Command: `exec "$` + echoVar + `"`}, []string{echoVar + "=" + program}

	t.Run("a port, shared and retried", func(t *testing.T) {
		spec := api.JobSpec{Name: "web", Env: echoEnv, ShareSealedEnv: true}
		spec.Access = protocol.Access{Port: 18765, SharePort: []string{worker.ID().String()}}
		job := laptop.submit(t, spec, echoServer)
		ok(t, laptop.echo(ctx, "web"))
		for range 300 { // more than the socket's limit for other connections
			conn, err := route.DialPort.Call(ctx, laptop.socket, route.Port{Job: job.String()})
			ok(t, err)
			defer conn.Close()
		}
		ok(t, worker.echo(ctx, "laptop/web"))
		fails(t, worker.echo(ctx, "web"), api.ErrUnknownJob)
		fails(t, closed.echo(ctx, "laptop/web"), api.ErrNoAccess)
		if _, err := worker.run(ctx, api.TaskRef{Job: "laptop/web"}, "true"); err == nil {
			t.Error("a member with only the port has run a command")
		}
		_, err := route.DialPort.Call(ctx, laptop.socket, route.Port{Job: job.String(), Port: 1, TimeoutMS: 100})
		fails(t, err, api.ErrPortClosed)
		st, err := closed.socket.JobStatus(ctx, job)
		ok(t, err)
		fromLaptop := func(s api.Session) bool {
			return s.MemberName == "laptop" && s.Kind == api.SessionForward && s.Task == "0/0"
		}
		if st.Port != spec.Access.Port || len(st.Sessions) != 2 || !slices.ContainsFunc(st.Sessions, fromLaptop) {
			t.Errorf("got the port %d and the sessions %+v", st.Port, st.Sessions)
		}

		ok(t, laptop.Cancel(ctx, job))
		_, err = laptop.Wait(ctx, job, nil)
		ok(t, err)
		untrusted, err := closed.Batch().Retry(ctx, job, api.RetrySpec{})
		ok(t, err)
		_, err = laptop.socket.FindTask(ctx, api.TaskRef{Job: "web"}, nil)
		fails(t, err, api.ErrEnded)
		retried, err := laptop.Batch().Retry(ctx, job, api.RetrySpec{})
		ok(t, err)
		task, err := worker.socket.FindTask(ctx, api.TaskRef{Job: "laptop/web"}, nil)
		ok(t, err)
		equal(t, "the task", task, api.RunningTask{
			Job: retried.Job, Name: task.Name, Task: "0/0", Node: worker.ID(), NodeName: "worker", Port: spec.Access.Port, PortOnly: true,
		})
		for _, retry := range []protocol.CID{retried.Job, untrusted.Job} {
			ok(t, laptop.Cancel(ctx, retry))
		}
	})

	t.Run("an array without a port", func(t *testing.T) {
		second := shellcmd.Command{Command: sleep.Command, Env: []string{"WHICH=second"}}
		job := laptop.submit(t, api.JobSpec{Require: on("worker")}, shellcmd.Command{Command: "true"}, second)
		defer func() { ok(t, laptop.Cancel(ctx, job)) }()
		output, err := laptop.run(ctx, api.TaskRef{Job: job.String(), Task: "11"}, "echo $WHICH")
		ok(t, err)
		equal(t, "the output", output, "second\n")
		_, err = laptop.run(ctx, api.TaskRef{Job: job.String()}, "true")
		fails(t, err, api.ErrUnknownTask)
		lifetime.Poll(ctx, 10*time.Millisecond, func() bool {
			_, err = laptop.AwaitTask(ctx, api.TaskRef{Job: job.String(), Task: "10"}, nil)
			return err != nil
		})
		fails(t, err, api.ErrEnded)
	})

	t.Run("a node that lets nobody in", func(t *testing.T) {
		job := laptop.submit(t, api.JobSpec{Require: on("closed")}, sleep)
		_, err := laptop.run(ctx, api.TaskRef{Job: job.String()}, "true")
		fails(t, err, api.ErrNoAccess)
		ok(t, laptop.Cancel(ctx, job))
	})

	t.Run("a shell", func(t *testing.T) {
		job := laptop.submit(t, api.JobSpec{Access: protocol.Access{Shell: true}}, shellcmd.Command{Command: "read line", Terminal: true})
		stream, err := laptop.socket.OpenSSH(ctx, api.TaskRef{Job: job.String()})
		ok(t, err)
		client, err := sshclient.New(stream)
		ok(t, err)
		defer client.Close()
		visitor, err := client.NewSession()
		ok(t, err)
		ok(t, visitor.RequestPty("xterm", 24, 80, nil))
		var refusal strings.Builder
		visitor.Stdout, visitor.Stderr = io.Discard, &refusal
		ok(t, visitor.Shell())
		if err := visitor.Wait(); err == nil || !strings.Contains(refusal.String(), attach.ErrNotOpened.Error()) {
			t.Errorf("a visitor that does not open the shell got %v and %q", err, refusal.String())
		}
		session, err := client.NewSession()
		ok(t, err)
		_, err = session.SendRequest(sshclient.OpenShell, true, nil)
		ok(t, err)
		keys, err := session.StdinPipe()
		ok(t, err)
		ok(t, errors.Join(session.RequestPty("xterm", 24, 80, nil), session.Shell()))
		_, err = io.WriteString(keys, "bye\r")
		ok(t, errors.Join(err, session.Wait()))
		st, err := laptop.Wait(ctx, job, nil)
		ok(t, err)
		if st.State != protocol.StateFinal || !st.Policy.Once {
			t.Errorf("the job is %s, with the policy %+v", st.State, st.Policy)
		}
		_, err = laptop.Batch().Retry(ctx, job, api.RetrySpec{})
		if !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "meshnode shell") {
			t.Errorf("its retry: %v", err)
		}
	})

	t.Run("contradictions", func(t *testing.T) {
		for _, spec := range []api.JobSpec{
			{Access: protocol.Access{Port: 80}},
			{Access: protocol.Access{Port: 80}, Policy: protocol.Policy{Script: true, Speculate: true}},
			{Access: protocol.Access{Shell: true}, Policy: protocol.Policy{Script: true, Tries: 2}},
		} {
			spec.Stages = []api.StageSpec{{Name: "s", Tasks: 1, Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: "true"}}}}
			_, err := laptop.Submit(ctx, spec, nil)
			fails(t, err, api.ErrInput)
		}
	})

	t.Run("a restart on another node", func(t *testing.T) {
		spec := api.JobSpec{Env: echoEnv, Access: protocol.Access{Port: 18766}}
		job := laptop.submit(t, spec, echoServer).String()
		ok(t, laptop.echo(ctx, job))
		spare := startMember(t, laptop.Node, node.Config{Name: "spare", AllowExec: true})
		ok(t, worker.Close())
		ok(t, laptop.echo(ctx, job))
		task, err := laptop.AwaitTask(ctx, api.TaskRef{Job: job}, nil)
		ok(t, err)
		equal(t, "its node", task.Node, spare.ID())
	})
}
