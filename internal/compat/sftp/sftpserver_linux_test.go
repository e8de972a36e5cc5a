package sftp

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/pkg/sftp"
	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestMain(m *testing.M) {
	ServeIfChild()
	subprocess.ServeIfChild(command.Kind)
	goleak.VerifyTestMain(m)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// connect returns a client of a new task.
func connect(t *testing.T, layers *sandbox.Layers) *sftp.Client {
	pool := subprocesstest.NewPool(t, subprocess.Config{Size: 1})
	offered := make(chan *attach.Task, 1)
	setup := command.Setup{Access: &attach.Config{Offer: func(task *attach.Task) { offered <- task }}}
	if layers != nil {
		survey := must(sandbox.NewSurvey(sandbox.Config{NodeDir: pool.Dir, Path: "/usr/bin:/bin", Local: []string{"/etc"}}))
		setup.Sandbox = must(survey.Policy())
		setup.Sandbox.Layers = *layers
	}
	ctx, stop := context.WithCancel(t.Context())
	var err error
	go func() {
		defer close(offered)
		_, err = pool.Run(ctx, subprocess.Run{Program: command.Single{Setup: setup, Text: "exec sleep 600"}})
	}()
	t.Cleanup(func() {
		stop()
		<-offered
	})
	task := <-offered
	if task == nil {
		t.Fatal(err)
	}
	session := must(task.Start(ctx, attach.Request{Kind: attach.SFTP}))
	t.Cleanup(func() { session.Close() })
	client, failed := sftp.NewClientPipe(session.Stdout, session.Stdin)
	if failed != nil {
		t.Fatalf("%v: %s", failed, must(io.ReadAll(session.Stderr)))
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func TestServerHasTheAccessOfItsTask(t *testing.T) {
	all, err := sandbox.Probe()
	if err != nil || !all.Namespaces || all.Landlock < 3 || !all.Supervisor {
		needs.NotRun(t, "this system lacks a layer of the sandbox: %v %s", err, all)
	}
	for name, layers := range map[string]*sandbox.Layers{
		"all": &all, "namespaces": {Namespaces: true}, "Landlock": {Landlock: all.Landlock, Supervisor: true}, "unconfined": nil,
	} {
		t.Run(name, func(t *testing.T) {
			secret := filepath.Join(t.TempDir(), "secret")
			must(0, os.WriteFile(secret, []byte("text"), 0o600))
			client := connect(t, layers)
			file := must(client.Create("own"))
			must(file.Write([]byte("content")))
			must(0, file.Chmod(0o700))
			must(0, file.Close())
			if got := string(must(io.ReadAll(must(client.Open("own"))))); got != "content" {
				t.Errorf("the task's file has %q", got)
			}
			must(0, client.Symlink(secret, "link"))
			for _, path := range []string{secret, "link", "/proc/self/root" + secret} {
				_, read := client.Open(path)
				_, written := client.OpenFile(path, os.O_WRONLY)
				for _, err := range []error{read, written, client.Chmod(path, 0o640)} {
					if refused := err != nil; refused != (layers != nil) {
						t.Errorf("using %s: %v", path, err)
					}
				}
			}
		})
	}
}
