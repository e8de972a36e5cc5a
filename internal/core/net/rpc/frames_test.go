package rpc

import (
	"bufio"
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

func encodeFrames(frames ...frame) []byte {
	var b bytes.Buffer
	for _, f := range frames {
		f.writeTo(&b)
	}
	return b.Bytes()
}

// FuzzFrames checks that frames decode to what encodes them, and that whatever a responder sends,
// each call ends once.
func FuzzFrames(f *testing.F) {
	whole := encodeFrames(frame{kindPart, 1, []byte("an ")}, frame{kindAnswer, 2, nil}, frame{kindAnswer, 1, []byte("answer")})
	f.Add(whole)
	f.Add(whole[:headerSize-1])
	f.Add(whole[:headerSize+1])
	f.Add(encodeFrames(frame{kindAbort, 1, nil}, frame{kindAnswer, 1, nil}, frame{kindEnd, 0, nil}))
	f.Add(encodeFrames(frame{kindRequest, 1 << 63, []byte{1}}))
	f.Add(bytes.Repeat([]byte{0xff}, headerSize))
	f.Fuzz(func(t *testing.T, input []byte) {
		c := newCaller(nil, func() {})
		calls := []*pendingCall{c.start(nil), c.start(nil)}
		in := bufio.NewReader(bytes.NewReader(input))
		var decoded []frame
		for {
			next, err := readFrame(in)
			if err == nil {
				decoded = append(decoded, next)
				err = c.receive(next)
			}
			if err != nil {
				c.fail(err)
				break
			}
		}
		if !bytes.HasPrefix(input, encodeFrames(decoded...)) {
			t.Errorf("%x was decoded as %v", input, decoded)
		}
		for _, call := range calls {
			select {
			case <-call.done:
			default:
				t.Errorf("call %d has not ended", call.id)
			}
		}
	})
}

// writeLog is a stream that records its writes.
type writeLog struct {
	network.MuxedStream
	writes [][]byte
}

func (*writeLog) SetWriteDeadline(time.Time) error { return nil }

func (l *writeLog) Write(b []byte) (int, error) {
	l.writes = append(l.writes, slices.Clone(b))
	return len(b), nil
}

func TestReadyFramesShareAWrite(t *testing.T) {
	w := newFrameWriter()
	var frames []frame
	for id := range uint64(100) {
		frames = append(frames, frame{kindAnswer, id, []byte("small")})
		w.send(frames[id])
	}
	w.finish()
	var log writeLog
	if err := w.run(t.Context(), &log); err != nil {
		t.Fatal(err)
	}
	if len(log.writes) != 1 || !bytes.Equal(log.writes[0], encodeFrames(frames...)) {
		t.Errorf("the writes are %x, want one with all frames", log.writes)
	}
}

func TestOnlyUnwrittenRequestsMayBeRepeated(t *testing.T) {
	c := newCaller(nil, func() {})
	written := c.start(nil)
	c.out.take(new(bytes.Buffer))
	queued := c.start(nil)
	c.fail(network.ErrReset)
	if !errors.Is(written.err, network.ErrReset) || !errors.Is(queued.err, errUnserved) {
		t.Errorf("the written request ended with %v, and the queued one with %v", written.err, queued.err)
	}
}

func TestEndlessAnswerFailsItsCall(t *testing.T) {
	c := newCaller(nil, func() {})
	endless, other := c.start(nil), c.start(nil)
	for range protocol.MaxMessage/maxPart + 2 {
		if err := c.receive(frame{kindPart, endless.id, make([]byte, maxPart)}); err != nil {
			t.Fatal(err)
		}
	}
	if !errors.Is(endless.err, protocol.ErrTooLarge) || c.pending[other.id] == nil {
		t.Errorf("the endless call ended with %v, and the other with %v", endless.err, other.err)
	}
}
