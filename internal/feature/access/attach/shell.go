package attach

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

const (
	// maxReplay limits the earlier output that a visitor gets.
	maxReplay = 64 << 10
	// lastOutputWait is how long the end of a shell waits for a visitor that does not read.
	lastOutputWait = 2 * time.Second
)

// AwaitOpening must precede the text of a KeptShell. It holds the text back until a visitor opens the shell.
// A client opens only one run of its job, so a shell starts at most once even if its task is run again.
const AwaitOpening = "read -r _ || exit; "

// KeptShell is a command on a terminal that outlives its visitors. It has at most one, and a new visitor replaces
// the old, whose connection may have been lost silently. Abandoned and End may be called on nil.
type KeptShell struct {
	process
	keptFor   time.Duration
	abandoned chan time.Duration
	drained   chan struct{} // closed when all output has been copied

	mu      sync.Mutex
	recent  []byte // the end of the output, of at most twice maxReplay bytes
	visitor *visitor
	visits  int         // the number of visitors so far
	timer   *time.Timer // runs while there is no visitor
	over    bool        // it has ended or is abandoned
}

// StartShell gives cmd a terminal as its standard input and output, and calls start to start it. Unless that
// fails, the caller must call End.
func StartShell(cmd *exec.Cmd, host Host, cfg *Config, start func() (pid int, err error)) (_ *KeptShell, err error) {
	k := &KeptShell{
		keptFor: cmp.Or(cfg.KeptFor, shellcmd.KeptFor), abandoned: make(chan time.Duration, 1), drained: make(chan struct{}),
	}
	leadSession(cmd)
	cmd.Env = slices.Concat([]string{"TERM=xterm"}, cmd.Env, []string{"SHELL=" + host.Shell()})
	k.terminal, err = startOnTerminal(cmd, host, defaultSize, func() error {
		pid, err := start()
		k.pid.Store(int64(pid))
		return err
	})
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.awaitVisitor(cmp.Or(cfg.FirstVisitWait, shellcmd.FirstVisitWait))
	go func() {
		defer close(k.drained)
		k.terminal.copyTo(stream.Sink(k.show))
	}()
	return k, nil
}

// Abandoned returns a channel that receives how long the shell has been without a visitor, once that is too long.
func (k *KeptShell) Abandoned() <-chan time.Duration {
	if k == nil {
		return nil
	}
	return k.abandoned
}

// awaitVisitor abandons the shell unless a visitor comes in time. The caller must hold k.mu.
func (k *KeptShell) awaitVisitor(wait time.Duration) {
	visits := k.visits
	k.timer = time.AfterFunc(wait, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.visits == visits && !k.over {
			k.over = true
			k.abandoned <- wait
		}
	})
}

// show records output and passes it to the visitor. A slow visitor holds up the shell, as on any terminal.
func (k *KeptShell) show(output []byte) error {
	k.mu.Lock()
	if len(k.recent)+len(output) > 2*maxReplay {
		k.recent = k.replay()
	}
	k.recent = append(k.recent, output...)
	v := k.visitor
	k.mu.Unlock()
	if v != nil {
		<-v.replayed
		_, _ = v.streams[1].Write(output) // the visitor may have left
	}
	return nil
}

// replay returns a copy of the recent output, from the start of a line if it can. The caller must hold k.mu.
func (k *KeptShell) replay() []byte {
	tail := k.recent
	if len(tail) > maxReplay {
		tail = tail[len(tail)-maxReplay:]
		tail = tail[bytes.IndexByte(tail, '\n')+1:]
	}
	return bytes.Clone(tail)
}

// serve attaches a visitor until it leaves or is dismissed.
func (k *KeptShell) serve(socket fdsocket.Socket, r Request) error {
	node, own, err := newStreams()
	if err != nil {
		return err
	}
	defer own.close()
	v := &visitor{socket: socket, streams: own, replayed: make(chan struct{})}
	replay, err := k.enter(v, node, r)
	node.close()
	if err != nil {
		return err
	}
	defer k.leave(v)
	go k.terminal.copyFrom(own[0])
	_, _ = own[1].Write(replay) // the visitor may have left
	close(v.replayed)
	k.obey(socket)
	return nil
}

// enter makes v the visitor, gives it the node's ends of its streams, and returns the output so far.
func (k *KeptShell) enter(v *visitor, node streams, r Request) (replay []byte, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.over {
		return nil, ErrEnded
	}
	isFirst := k.visits == 0
	if isFirst && !r.Opens {
		return nil, ErrNotOpened
	}
	if r.Terminal != nil {
		k.terminal.resize(r.Terminal.Size)
	}
	if isFirst {
		_, _ = k.terminal.master.WriteString("\n") // for AwaitOpening; it fails only if the command has exited
	}
	k.visitor.dismiss(failure(ErrReplaced))
	k.visitor = v
	k.visits++
	k.timer.Stop()
	grant(v.socket, node[:]...) // precedes any dismissal, and fits into the socket's buffer
	return k.replay(), nil
}

func (k *KeptShell) leave(v *visitor) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.visitor == v {
		k.visitor = nil
		k.awaitVisitor(k.keptFor)
	}
}

// End gives the visitor the rest of the output and the state in which the shell has exited, which may be nil.
func (k *KeptShell) End(state *os.ProcessState) {
	if k == nil {
		return
	}
	k.pid.Store(0)
	k.terminal.finish()
	k.mu.Lock()
	k.over = true
	v := k.visitor
	k.mu.Unlock()
	if v != nil && lifetime.Within(lastOutputWait, v.replayed) {
		lifetime.Within(lastOutputWait, k.drained)
	}
	k.terminal.close()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.timer.Stop()
	k.visitor.dismiss(reply{Exit: exitOf(state)})
	k.visitor = nil
}

// visitor is a session that is attached to a shell.
type visitor struct {
	socket   fdsocket.Socket
	streams  streams
	replayed chan struct{} // closed when it has been given the earlier output
}

// dismiss ends a visit. It does nothing on nil.
func (v *visitor) dismiss(end reply) {
	if v != nil {
		_ = send(v.socket, end) // it may have left
		_ = v.socket.CloseRead()
		v.streams.close()
	}
}
