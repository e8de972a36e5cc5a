package shipped

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// ballastSize raises the heap size at which the collector first runs. A new process would
	// otherwise collect after every few megabytes. The ballast is never touched, so it takes no memory.
	ballastSize = 16 << 20
	// trimAfter is how long a worker is idle before it returns its free memory to the system.
	trimAfter = 500 * time.Millisecond
)

// Handler runs a call in a worker. A *subprocess.Error keeps its kind on the way to the node.
type Handler func(ctx context.Context, c *Call) error

// ServeIfWorker serves calls and exits if a Pool started this process. Otherwise it returns
// immediately.
func ServeIfWorker(h Handler) {
	limit, isWorker := os.LookupEnv(workerVar)
	if !isWorker {
		return
	}
	os.Unsetenv(workerVar) // a function may start this executable as an ordinary program
	for _, fd := range []int{inFD, outFD, logFD} {
		syscall.CloseOnExec(fd)
	}
	ballast := make([]byte, ballastSize)
	if n, _ := strconv.ParseInt(limit, 10, 64); n > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(n/4*3 + ballastSize) // garbage alone must not exceed the limit
	}
	err := serve(h, os.NewFile(inFD, "node"), os.NewFile(outFD, "node"), os.NewFile(logFD, "log"))
	runtime.KeepAlive(ballast)
	fmt.Fprintf(os.Stderr, "%s is set, but the worker has no connection to a node: %v\n", workerVar, err)
	os.Exit(1)
}

// worker is the executable's side of the protocol. One goroutine reads from the node and never
// blocks on anything else, so the node can always write.
type worker struct {
	log  io.Writer
	free chan []byte // chunks for reuse

	mu     sync.Mutex // guards inputs
	inputs []*input   // of the latest call

	sending sync.Mutex // guards out and buf
	out     io.Writer
	buf     []byte
}

// serve runs calls until the connection to the node fails.
func serve(h Handler, in io.Reader, out, log io.Writer) error {
	w := &worker{out: out, log: log, free: make(chan []byte, 8)}
	if err := w.send(frame{kind: frameHello, content: []byte(version)}); err != nil {
		return err
	}
	trim := time.AfterFunc(trimAfter, debug.FreeOSMemory)
	for r := bufio.NewReader(in); ; {
		f, err := readFrame(r, w.chunk())
		if err != nil {
			return err
		}
		if f.kind != frameCall {
			if err := w.deliver(f); err != nil {
				return err
			}
			continue
		}
		var q request
		if err := protocol.Decode(f.content, &q); err != nil {
			return err
		}
		w.recycle(f.content)
		trim.Stop()
		if err := w.send(frame{kind: frameBegin}); err != nil {
			return err
		}
		go w.run(h, w.newCall(q), func() { trim.Reset(trimAfter) })
	}
}

func (w *worker) newCall(q request) *Call {
	w.mu.Lock()
	w.inputs = nil
	w.mu.Unlock()
	c := &Call{Func: q.Func, Args: bytes.Clone(q.Args), Index: q.Index, Tasks: q.Tasks, Out: output{w}}
	for range q.Streams {
		c.Streams = append(c.Streams, w.newInput())
	}
	c.Beside = func(_ context.Context, i int) (io.ReadCloser, error) {
		return io.NopCloser(w.newInput()), w.send(frame{kind: frameOpen, input: i})
	}
	return c
}

// run runs a call, calls done, and replies. A panic ends the process, and the node reports it.
func (w *worker) run(h Handler, c *Call, done func()) {
	var log bytes.Buffer
	c.Log = &log
	before := footprint()
	err := errors.New("the function exited its goroutine instead of returning")
	defer func() {
		if p := recover(); p != nil {
			panic(p) // without a reply
		}
		done()
		r := replyOf(err)
		r.Log = log.Bytes()[:min(log.Len(), maxReplyText)]
		if after := footprint(); after > before {
			r.Peak = after
		}
		// If these writes fail, the node is gone, and serve returns.
		_, _ = io.WriteString(w.log, endOfLog)
		_ = w.send(frame{kind: frameReply, content: protocol.Encode(r)})
	}()
	err = h(context.Background(), c) // the node cancels a call by killing the process
}

// footprint returns the memory that the runtime holds. The runtime returns memory slowly, so this is
// close to its recent peak.
func footprint() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return max(0, int64(s[0].Value.Uint64()-s[1].Value.Uint64())-ballastSize)
}

// replyOf reports an error as the node does for a function in its own process.
func replyOf(err error) reply {
	if err == nil {
		return reply{}
	}
	failed := &subprocess.Error{Kind: protocol.FailExit, Code: 1, Text: "returned an error: " + err.Error()}
	errors.As(err, &failed)
	return reply{Kind: failed.Kind, Code: failed.Code, Error: []byte(failed.Text[:min(len(failed.Text), maxReplyText)])}
}

func (w *worker) send(f frame) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	w.buf = f.appendTo(w.buf[:0])
	_, err := w.out.Write(w.buf)
	return err
}

// deliver passes a chunk to the input that asked for it.
func (w *worker) deliver(f frame) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if f.kind != frameData && f.kind != frameLast || f.input >= len(w.inputs) || len(w.inputs[f.input].next) > 0 {
		return fmt.Errorf("%w: an unexpected frame %q", errProtocol, f.kind)
	}
	w.inputs[f.input].next <- f
	return nil
}

func (w *worker) chunk() []byte {
	select {
	case b := <-w.free:
		return b
	default:
		return make([]byte, chunkSize)
	}
}

func (w *worker) recycle(b []byte) {
	if cap(b) != chunkSize {
		return
	}
	select {
	case w.free <- b:
	default:
	}
}
