//go:build linux && (amd64 || arm64)

package netns

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
)

// Probe returns why the commands of this system cannot have a network of their own, and what would allow it, or nil.
func Probe(confined bool) error {
	if confined {
		return probeConfined()
	}
	return probeUnconfined()
}

var (
	probeUnconfined = sync.OnceValue(func() error { return try(nil) })
	probeConfined   = sync.OnceValue(func() error {
		layers, err := sandbox.Probe()
		if err != nil {
			return err
		}
		if !layers.Namespaces {
			return errors.New("it needs namespaces, but " + layers.NoNamespaces)
		}
		return try(&sandbox.Policy{Layers: layers})
	})
)

// try sets up a network, because systems refuse that at any step.
func try(policy *sandbox.Policy) error {
	cmd := &exec.Cmd{Path: "/proc/self/exe", Env: []string{}, SysProcAttr: &syscall.SysProcAttr{}}
	policy.Isolate(cmd.SysProcAttr)
	stage, err := prepare(cmd, request{Config: Config{
		Hosts:   []Host{{"probe", netip.MustParseAddr("192.0.2.1")}},
		Gateway: netip.MustParsePrefix("192.0.2.254/24"),
		Attach:  (*Device).Close,
	}})
	if err != nil {
		return err
	}
	defer stage.Close()
	err = cmd.Start()
	closeAll(cmd.ExtraFiles)
	if err != nil {
		return errNoNamespaces(cmp.Or(errors.Unwrap(err), err))
	}
	err = stage.Await()
	_ = cmd.Wait() // the answer has the reason
	return err
}

func errNoNamespaces(cause error) error {
	return fmt.Errorf("it needs namespaces, but they are not allowed here (%w); %s", cause, sandbox.NamespaceRemedy())
}
