package input

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/localfile"
)

// TestPipeWithoutWriter checks that Ctrl-C stops a command that waits for a named pipe's writer.
func TestPipeWithoutWriter(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := Stage(ctx, strings.NewReader(""), &[]string{pipe})
		ended <- err
	}()
	cancel()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
	case <-time.After(time.Minute):
		t.Error("still waiting after the interruption")
	}
	if fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil { // unblocks the pending open
		_ = syscall.Close(fd)
	}
}

func TestStagedInputsHaveTheirContentAndSize(t *testing.T) {
	inputs, want := []string{}, []string{"kept", "removed"}
	for _, text := range want {
		path := filepath.Join(t.TempDir(), text)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(path)
		if err == nil && text == "removed" {
			err = os.Remove(path)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		name := fmt.Sprint("/dev/fd/", f.Fd())
		if _, err := Stage(t.Context(), nil, &[]string{name}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a descriptor that was not inherited: %v", err)
		}
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETFD, 0); err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, name)
	}
	if runtime.GOOS == "linux" {
		inputs, want = append(inputs, "/proc/sys/kernel/ostype"), append(want, "Linux\n")
	}
	remove, err := Stage(t.Context(), nil, &inputs)
	if err != nil {
		t.Fatal(err)
	}
	defer remove()
	for i, path := range inputs {
		data, _ := os.ReadFile(path)
		info, err := os.Stat(path)
		if err != nil || string(data) != want[i] || info.Size() != int64(len(data)) || localfile.NamesOwnProcess(path) {
			t.Errorf("%s has %q, %v; want %q", path, data, err, want[i])
		}
	}
}
