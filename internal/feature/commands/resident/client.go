package resident

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Call is a task as a worker written in Go sees it. Its streams must not be used concurrently, or
// after the handler has returned.
type Call struct {
	Header
	Streams []io.Reader // the inputs, without the side inputs
	Out     io.Writer
	// Log follows what the task prints, on a new line. It is for short text, such as counters.
	Log io.Writer
	// PeakMemory is reported to the node, if the handler sets it.
	PeakMemory int64

	client *client
	sides  []*clientInput // the latest reader of each side input
}

// SideInput returns a reader of the i-th side input from its start. Any earlier one then fails.
func (c *Call) SideInput(i int) (io.Reader, error) {
	if i < 0 || i >= len(c.sides) {
		return nil, fmt.Errorf("the stage has %d side inputs, but number %d was requested", len(c.sides), i)
	}
	number := len(c.Streams) + i
	if earlier := c.sides[i]; earlier != nil {
		earlier.rest = nil
		earlier.err = errors.New("the side input was opened again")
		c.client.send(frameReopen, binary.BigEndian.AppendUint32(nil, uint32(number)))
	}
	c.sides[i] = &clientInput{client: c.client, number: number}
	return c.sides[i], nil
}

// client is the worker's side of the protocol.
type client struct {
	in  *bufio.Reader
	out *frame.Writer // its errors are sticky, and Flush reports them
}

// Serve is a worker's side of the protocol. It calls handle for each task, until the connection to
// the node fails. A *subprocess.Error of the kind FailTrap or FailLoad keeps its kind.
func Serve(in io.Reader, out, stderr io.Writer, handle func(*Call) error) error {
	c := &client{bufio.NewReader(in), frame.NewWriter(out)}
	for {
		payload, err := c.receive(frameTask, nil)
		if err != nil {
			return err
		}
		var task taskFrame
		if err := json.Unmarshal(payload, &task); err != nil {
			return fmt.Errorf("decoding a task: %w", err)
		}
		c.send(frameBegin, nil)
		if err := c.out.Flush(); err != nil {
			return err
		}
		var log bytes.Buffer
		call := &Call{Header: task.Header, Out: stream.Sink(c.output), Log: &log, client: c}
		call.sides = make([]*clientInput, task.Beside)
		for i := range task.Inputs - task.Beside {
			call.Streams = append(call.Streams, &clientInput{client: c, number: i})
		}
		failure := handle(call)
		if _, err := io.WriteString(stderr, syncMark); err != nil {
			return err
		}
		c.send(frameSync, nil)
		c.send(frameLog, log.Bytes())
		c.send(framePeak, binary.BigEndian.AppendUint64(nil, uint64(call.PeakMemory)))
		c.end(failure)
	}
}

// end sends the outcome of a task. It words an error as the node does for its own functions.
func (c *client) end(err error) {
	var failed *subprocess.Error
	switch {
	case err == nil:
		c.send(frameDone, nil)
	case errors.As(err, &failed) && (failed.Kind == protocol.FailTrap || failed.Kind == protocol.FailLoad):
		c.send(frameFault, []byte(protocol.Cut(string(failed.Kind)+" "+failed.Text, maxReason)))
	default:
		c.send(frameFailed, []byte(protocol.Cut("returned an error: "+err.Error(), maxReason)))
	}
}

// send buffers a frame until the next call of receive.
func (c *client) send(kind frame.Kind, payload []byte) { _ = c.out.Queue(kind, payload) }

// receive returns the payload of the next frame, in buf if it fits.
func (c *client) receive(want frame.Kind, buf []byte) ([]byte, error) {
	kind, err := want, c.out.Flush()
	if err == nil {
		kind, buf, err = frame.Read(c.in, buf, math.MaxInt32)
	}
	if err == nil && kind != want {
		err = fmt.Errorf("expected a frame of type %q, not %q", want, kind)
	}
	if err != nil { // not wrapped, so that no reader mistakes it for the end of an input
		return nil, fmt.Errorf("the connection to the node failed: %v", err)
	}
	return buf, nil
}

// clientInput reads one input of a task.
type clientInput struct {
	client      *client
	number      int
	chunk, rest []byte
	err         error
}

func (in *clientInput) Read(p []byte) (int, error) {
	if len(in.rest) == 0 && in.err == nil {
		in.client.send(frameRead, binary.BigEndian.AppendUint32(nil, uint32(in.number)))
		if in.chunk, in.err = in.client.receive(frameData, in.chunk); in.err == nil && len(in.chunk) == 0 {
			in.err = io.EOF
		}
		in.rest = in.chunk
	}
	n := copy(p, in.rest)
	in.rest = in.rest[n:]
	return n, in.err
}

// output writes the output of a task.
func (c *client) output(p []byte) error {
	for chunk := range slices.Chunk(p, chunkSize) {
		if err := c.out.Queue(frameOutput, chunk); err != nil {
			return err
		}
	}
	return nil
}
