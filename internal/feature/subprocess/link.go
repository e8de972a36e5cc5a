package subprocess

import (
	"io"
	"os"
	"sync"
)

// The parent can pass files to the handler of a running task. They are usually sockets, over which the two
// then talk without the pool.

// Listen calls Plan.OnListen in the parent. From then on, accept takes ownership of each file that the parent
// passes, possibly after the task has ended. It must not block.
func (t *Task) Listen(accept func(*os.File)) {
	t.accept.Store(&accept)
	t.server.emit(frameListening, nil)
}

// acceptFile handles frameConnect. The parent notices if a file is dropped, because its peer is closed.
func (t *Task) acceptFile() {
	f, err := t.server.fds.Receive()
	if err != nil {
		return
	}
	if accept := t.accept.Load(); accept != nil {
		(*accept)(f)
	} else {
		f.Close()
	}
}

// link passes files and flushes to one run. None is sent after close, so none reaches the child's next task.
type link struct {
	mu   sync.Mutex // is held while a file and its frame are sent
	over bool
}

func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
}

// offerLink handles frameListening.
func (t *running) offerLink() {
	if t.plan.OnListen != nil {
		t.plan.OnListen(t.connect, t.done)
	}
}

func (t *running) connect(f *os.File) error {
	t.link.mu.Lock()
	defer t.link.mu.Unlock()
	if t.link.over {
		return io.EOF
	}
	if err := t.child.fds.Send(f); err != nil {
		return err
	}
	err := t.child.Send(frameConnect, nil)
	if err != nil {
		t.child.kill() // it would take this file for a later one
	}
	return err
}
