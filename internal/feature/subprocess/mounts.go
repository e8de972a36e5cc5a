package subprocess

import (
	"context"
	"errors"
	"os"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// A child can mount FUSE file systems in its own namespace, which the parent serves. The child keeps no
// descriptor of them, so the kernel fails their requests if the parent dies.

// ServeMount starts to serve one of a program's mounts, and takes ownership of the FUSE device. Its
// requests end with ctx. The server must call failed before it tells the program that a save has failed.
type ServeMount func(ctx context.Context, index int, device *os.File, failed func(error)) (Mount, error)

// Mount is a file system that the parent serves.
type Mount interface {
	// Save saves the files that are open or mapped.
	Save() error
	// Settle saves all that was written. The processes that used the mount have exited.
	Settle() error
	// Close releases the mount, which the child has unmounted unless it was killed.
	Close()
}

// Mount has the parent serve a FUSE device that the caller has mounted, and closes the device. If the
// parent cannot, it stops the task.
func (t *Task) Mount(index int, device *os.File) {
	err := t.server.fds.Send(device)
	device.Close()
	if err != nil {
		t.Exit()
	}
	t.server.emit(frameMount, protocol.Encode(index))
	<-t.returned
}

// SettleMounts waits until the parent has saved all that was written to the task's mounts. If the
// parent cannot, it stops the task.
// An error would not be enough: programs often ignore the error of close, and a pool's worker has no exit
// status for each call.
func (t *Task) SettleMounts() {
	t.server.emit(frameSettle, nil)
	<-t.returned
}

// runMounts holds the mounts of one run. The child waits for each request, so at most one is under way.
type runMounts struct {
	ctx      context.Context // ends when the run's processes are gone; nil until the first mount
	cancel   context.CancelFunc
	requests sync.WaitGroup

	using   sync.Mutex // guards served and settled, and is held during a request or a save
	served  map[int]Mount
	settled bool // the last command has exited, and all that it wrote is saved

	mu      sync.Mutex // is held while a failure stops the run
	over    bool       // the run can no longer be stopped, because its child may be about to serve another
	failure error      // the first one, even if the run was already stopped
}

// serveMount answers frameMount. Each command of a batch mounts again, and replaces the previous one's.
func (t *running) serveMount(content []byte) {
	m := &t.mounts
	m.requests.Wait()
	if m.ctx == nil {
		ctx, cancel := context.WithCancel(context.Background())
		m.ctx = ctx
		m.cancel = cancel
		m.served = map[int]Mount{}
		if t.run.Mounted != nil {
			t.run.Mounted(t.saveMounts)
		}
	}
	device, err := t.child.fds.Receive()
	t.answerLater(func() error {
		if err != nil {
			return err
		}
		var index int
		if protocol.Decode(content, &index) != nil || t.plan.ServeMount == nil {
			return errors.Join(errors.New("the subprocess asked for a mount that its program lacks"), device.Close())
		}
		if previous := m.served[index]; previous != nil {
			previous.Close()
			delete(m.served, index)
		}
		m.settled = false
		mount, err := t.plan.ServeMount(m.ctx, index, device, t.mountFailed)
		if err == nil {
			m.served[index] = mount
		}
		return err
	})
}

// settleMounts answers frameSettle.
func (t *running) settleMounts() {
	t.mounts.requests.Wait()
	t.answerLater(func() error {
		for _, mount := range t.mounts.served {
			if err := mount.Settle(); err != nil {
				return err
			}
		}
		t.mounts.settled = true
		return nil
	})
}

// saveMounts is the function that Run.Mounted receives. Any goroutine may call it.
func (t *running) saveMounts() error {
	m := &t.mounts
	m.using.Lock()
	defer m.using.Unlock()

	if isRunning := m.ctx.Err() == nil; isRunning {
		for _, mount := range m.served {
			if err := mount.Save(); err != nil {
				t.mountFailed(err)
			}
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failure == nil && m.over && !m.settled {
		return Errorf(protocol.FailHost, "the command was killed, and what it wrote to its mounts may not be saved")
	}
	return m.failure
}

// answerLater answers a request from another goroutine, so that listen notices if the child is killed
// while the tree is slow.
func (t *running) answerLater(request func() error) {
	t.mounts.requests.Go(func() {
		t.mounts.using.Lock()
		if err := request(); err != nil {
			t.mountFailed(err)
		}
		t.mounts.using.Unlock()
		_ = t.child.Send(frameReturn, nil) // listen notices if the child is gone
	})
}

// mountFailed stops the run without a grace period. Once it has returned, the run cannot succeed, and
// a worker's replies are no longer forwarded. Programs often ignore the errors of close.
func (t *running) mountFailed(err error) {
	t.mounts.mu.Lock()
	defer t.mounts.mu.Unlock()
	if t.mounts.over {
		return
	}
	var classified *Error
	if !errors.As(err, &classified) {
		classified = Errorf(protocol.FailHost, "%v", err)
	}
	if t.mounts.failure == nil {
		t.mounts.failure = classified
	}
	t.stop(classified)
	t.tell(frameStop)
}

// finish records that the child has sent its last frame. If it was killed, a request may be under way.
func (m *runMounts) finish() {
	m.mu.Lock()
	m.over = true
	m.mu.Unlock()
	if m.ctx != nil {
		m.cancel() // unblocks the processes that wait for a save, which no signal does
		m.requests.Wait()
	}
}

// close releases the mounts, after the run's processes have been killed.
func (m *runMounts) close() {
	m.using.Lock()
	defer m.using.Unlock()
	for _, mount := range m.served {
		mount.Close()
	}
}
