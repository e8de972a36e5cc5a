package mount

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// ServeDevice serves a FUSE device that another process has mounted, as this user and with
// default_permissions. The caller may close the device at once. Requests fail after ctx has ended.
//
// The mount is for a task, which must not mistake a fault of its node for an answer. ServeDevice therefore calls
// failed before it reports such a fault to a process, and only a signal that ends a process interrupts its request.
//
// This process must never access that mount, and so it may be a node.
func ServeDevice(ctx context.Context, device *os.File, files *treefs.FS, failed func(error), log *slog.Logger) (*Device, error) {
	fd, err := unix.FcntlInt(device.Fd(), unix.F_DUPFD_CLOEXEC, 1) // go-fuse closes it, and rejects 0
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	m := newMounted(ctx, files, log)
	m.failTask = failed
	server, err := m.newServer(fmt.Sprint("/dev/fd/", fd), false)
	if err != nil {
		return nil, fmt.Errorf("starting a FUSE server: %w", err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		server.Serve()
	}()
	return &Device{Unmounted: done, WriteBack: m.writeBack}, nil
}

// writeBack implements Device.WriteBack. The kernel writes a changed page back before it drops that page.
func (m *mounted) writeBack() {
	for h := range m.writers.Range {
		h.(*handle).e.dropCaches()
	}
}

func newMounted(life context.Context, files *treefs.FS, log *slog.Logger) *mounted {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &mounted{files: files, life: life, log: log, uid: uint32(os.Geteuid()), gid: uint32(os.Getegid()), since: time.Now()}
}
