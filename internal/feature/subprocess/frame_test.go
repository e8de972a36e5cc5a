package subprocess

import (
	"bytes"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// FuzzListen feeds the parent arbitrary frames during a task, as a program that escaped its sandbox
// could.
func FuzzListen(f *testing.F) {
	f.Add(encodeFrames(frameStarted, nil, frameOutput, []byte("a\t1\n"), frameLog, []byte("log"), frameCredit,
		nil, frameResult, protocol.Encode(Result{Peak: 1})))
	f.Add(encodeFrames(frameStarted, nil, frameStarted, nil))
	f.Add(encodeFrames(frameEventPart, []byte("a"), frameCall, []byte("b"), frameGrace, protocol.Encode(1)))
	f.Add(encodeFrames(frameResult, protocol.Encode(Result{Kind: protocol.FailExit, Code: 3, Text: "status 3"})))
	f.Add(encodeFrames(frameOutput, bytes.Repeat([]byte("x"), 300)))
	f.Add(encodeFrames(frameMount, nil, frameMount, protocol.Encode(0), frameSettle, nil, frameListening, nil))
	f.Fuzz(func(t *testing.T, wire []byte) {
		const limit = 200
		var out bytes.Buffer
		run := Run{Out: &out, Limits: Limits{Output: limit, Log: limit}}
		fake := &child{dirs: &poolDirs{}, conn: newConn(bytes.NewReader(wire), io.Discard), fds: closedSocket(t)}
		task := newRunning(fake, run, Plan{}, nil)
		task.listen()
		task.mounts.finish()
		close(task.done)
		task.enforcer.Wait()
		if out.Len() > limit {
			t.Fatalf("%d bytes came out, at most %d", out.Len(), limit)
		}
		if len(task.credits) > window {
			t.Fatalf("%d credits, at most %d", len(task.credits), window)
		}
	})
}

// closedSocket returns a socket for descriptors whose other end is closed.
func closedSocket(t *testing.T) fdsocket.Socket {
	ours, theirs, err := fdsocket.Pair()
	if err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	t.Cleanup(func() { ours.Close() })
	return ours
}

// encodeFrames encodes frames from alternating types and contents.
func encodeFrames(parts ...any) []byte {
	var wire bytes.Buffer
	c := newConn(nil, &wire)
	for i := 0; i < len(parts); i += 2 {
		content, _ := parts[i+1].([]byte)
		_ = c.Send(parts[i].(frame.Kind), content) // writing to a buffer cannot fail
	}
	return wire.Bytes()
}
