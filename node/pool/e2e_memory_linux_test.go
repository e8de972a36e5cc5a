//go:build e2e

package pool_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// keptCommand is a resident command that writes its ID to a file, runs one task, and asks to be kept.
const keptCommand = `echo $$ >%q; head -c 1 >/dev/null; printf '\0\0\0\1W\0\0\0\1E'; cat >/dev/null`

func TestAllWorkDisplacesASuspendedCommand(t *testing.T) {
	funcs := map[string]node.Func{
		"square":  node.MapFunc(square),
		"nothing": func(context.Context, io.Reader, io.Writer, io.Writer) error { return nil },
	}
	mesh, err := testnet.Start(t.Context(), testnet.Config{Nodes: 1, AllowExec: true, Funcs: funcs})
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()
	n, dir := mesh.Node(0), t.TempDir()
	input, pidFile := filepath.Join(dir, "input"), filepath.Join(dir, "pid")
	if err := os.WriteFile(input, []byte("line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(program api.ProgramSpec, require protocol.Require) {
		job, err := n.Submit(t.Context(), node.JobSpec{Map: program, Inputs: []string{input}, Require: require}, nil)
		if err == nil {
			_, err = n.Wait(t.Context(), job, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	all := protocol.Require{Memory: n.Peers()[0].Memory}
	for name, work := range map[string]func(){
		"a command":  func() { run(api.ProgramSpec{Kind: protocol.Exec, Command: "cat"}, all) },
		"a function": func() { run(api.ProgramSpec{Kind: protocol.Func, Func: "nothing"}, all) },
		"a pool": func() {
			p := newPool[int, int](t, n, "square", pool.Options{Reserve: &all})
			defer p.Close()
			if _, err := p.Apply(t.Context(), 3); err != nil {
				t.Fatal(err)
			}
		},
	} {
		run(api.ProgramSpec{Kind: protocol.Exec, Command: fmt.Sprintf(keptCommand, pidFile), Resident: true}, protocol.Require{})
		var pid int
		text, _ := os.ReadFile(pidFile)
		if _, err := fmt.Sscan(string(text), &pid); err != nil {
			t.Fatal(err)
		}
		subprocesstest.Eventually(t, "the command is suspended", func() bool {
			p, _ := proc.Read(pid)
			child, _ := proc.Read(p.Parent)
			return p.Stopped && child.Stopped
		})

		subprocesstest.Eventually(t, "it gives way to "+name, func() bool {
			work() // the first may end before the node has seen that the command has stopped
			_, err := proc.Read(pid)
			return err != nil
		})
	}
}

func TestCommandWithSecretsIsNotKept(t *testing.T) {
	mesh, err := testnet.Start(t.Context(), testnet.Config{Nodes: 1, AllowExec: true})
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()
	input := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(input, []byte("line\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	program := api.ProgramSpec{Kind: protocol.Exec, Command: fmt.Sprintf(keptCommand, os.DevNull), Resident: true}
	spec := node.JobSpec{Map: program, Inputs: []string{input}, SealedEnv: []string{"API_TOKEN=0123456789abcdef"}}
	job, err := mesh.Node(0).Submit(t.Context(), spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	if status, err := mesh.Node(0).Wait(t.Context(), job, nil); !strings.Contains(fmt.Sprint(status, err), "a frame of type 'W'") {
		t.Errorf("the job ended with %+v, %v", status, err)
	}
}
