//go:build e2e

package mount_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/fusemount"
	"github.com/meshnode/meshnode/internal/feature/tree/mount"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// lookUpDuringOutage starts a shell that looks up a name in a task's mount, and returns once that lookup waits. The
// shell handles SIGUSR1. The error with which the mount fails its task is stored in failure.
func lookUpDuringOutage(t *testing.T, grace time.Duration, failure *atomic.Pointer[error]) *exec.Cmd {
	t.Helper()
	device, err := fusemount.New(false)
	if err != nil {
		needs.NotRun(t, "nothing can be mounted here: %v", err)
	}
	t.Cleanup(device.Close)
	tree := treefstest.New(t)
	waiting, wait := context.WithCancel(t.Context())
	tree.FailLookups(func(_, name string) error {
		if name != "/file" {
			return nil
		}
		wait()
		return api.ErrUnreachable
	})
	files, err := treefs.New(tree, treefs.Options{Grace: grace})
	if err != nil {
		t.Fatal(err)
	}
	served, err := mount.ServeDevice(t.Context(), device.Device, files, func(err error) { failure.Store(&err) }, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		device.Close()
		<-served.Unmounted
		if err := files.Close(); err != nil {
			t.Error(err)
		}
	})

	shell := exec.Command("sh", "-c", "trap : USR1; test -e /proc/self/fd/3/file")
	shell.ExtraFiles = []*os.File{device.Tree}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-waiting.Done():
	case <-time.After(time.Minute):
		t.Fatal("the lookup did not reach the tree")
	}
	return shell
}

// TestTaskFailsBeforeItLearnsOfAnOutage also checks that a harmless signal does not end the wait.
func TestTaskFailsBeforeItLearnsOfAnOutage(t *testing.T) {
	t.Parallel()
	var failure atomic.Pointer[error]
	shell := lookUpDuringOutage(t, 2*time.Second, &failure)

	_ = shell.Process.Signal(syscall.SIGUSR1)
	exit := shell.Wait()

	if err := failure.Load(); err == nil || !errors.Is(*err, treefs.ErrOutage) {
		t.Errorf("the shell has exited (%v), but its task has not failed for the outage", exit)
	}
}

func TestTaskCanBeStoppedDuringAnOutage(t *testing.T) {
	t.Parallel()
	var failure atomic.Pointer[error]
	shell := lookUpDuringOutage(t, time.Minute, &failure)

	_ = shell.Process.Signal(syscall.SIGTERM)
	exit := shell.Wait()

	if err := failure.Load(); err != nil {
		t.Errorf("the shell exited (%v) only after its task had failed: %v", exit, *err)
	}
}
