package resident

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// The node sends the first two types of frames, and the worker the others.
const (
	frameTask   = 'T' // a header, in JSON
	frameData   = 'D' // the next bytes of an input; none at its end
	frameRead   = 'R' // asks for frameData of the input with a four-byte number
	frameOutput = 'O'
	frameLog    = 'L'
	frameDone   = 'E' // the task has succeeded
	frameLast   = 'X' // the task has succeeded, and the worker must not get another
	frameFailed = 'F' // the task has failed, for the reason in the payload

	// A worker need not use these.
	frameBegin  = 'A' // it has received the task
	frameReopen = 'B' // the next frameRead of the side input with this number starts it again
	frameSync   = 'S' // it has written syncMark to standard error, which the node reads before the next frame
	framePeak   = 'M' // the task's peak memory, as eight bytes
	frameFault  = 'K' // like frameFailed, with a protocol.FailKind and a space before the reason
	frameKeep   = 'W' // it may be suspended after this task; see subprocess.Worker.Keep
)

const (
	chunkSize = subprocess.WorkerChunk // of frameData
	maxReason = 64 << 10               // of frameFailed
)

// chunks holds buffers for frames. Most tasks are small, and would spend their time zeroing one.
var chunks = sync.Pool{New: func() any { return new([frame.HeaderSize + chunkSize]byte) }}

// Task is the work for one worker. Run uses its streams only until it returns.
type Task struct {
	Header
	Inputs    []io.Reader              // the worker reads them in any order, and need not finish them
	Reopen    func(side int) io.Reader // returns a new reader of a side input
	Out, Log  io.Writer
	MaxOutput int64         // in bytes; 0 means no limit
	Timeout   time.Duration // 0 means no limit
	Hosted    func(pid int) // see subprocess.Run
	MayKeep   bool          // the worker may ask to be kept for longer

	// Run sets these.
	Begun      bool  // a worker has responded, so the task's streams may have been used
	PeakMemory int64 // in bytes, if the worker reports it
}

// Header describes a task to its worker.
type Header struct {
	Index  int          `json:"index"`
	Tasks  int          `json:"tasks"`  // in its stage
	Beside int          `json:"beside"` // how many of the last inputs are side inputs
	Record protocol.CID `json:"record"` // of the job
	Env    []string     `json:"env"`    // the variables that differ between tasks
	// Func and Args select a function of a protocol.Binary program.
	Func string `json:"func,omitempty"`
	Args []byte `json:"args,omitempty"`
}

// taskFrame is the payload of frameTask.
type taskFrame struct {
	Header
	Inputs int `json:"inputs"`
	Slots  int `json:"slots"`
	// MayKeep allows frameKeep, which a node of an earlier release would take for a fault.
	MayKeep bool `json:"may_keep,omitempty"`
}

// session is one attempt to run a task in a worker.
type session struct {
	*Task
	worker *subprocess.Worker
	log    *relay
	slots  int

	inputs   []input
	printed  int64
	reusable bool // the worker is waiting for another task
}

// input reads one chunk ahead of the worker, so that fetching overlaps with its work.
type input struct {
	buffer *[frame.HeaderSize + chunkSize]byte // nil before the first request
	size   int
	ended  bool
}

// release returns the input to its state before the first request.
func (in *input) release() {
	if in.buffer != nil {
		chunks.Put(in.buffer)
	}
	*in = input{}
}

func (s *session) run(ctx context.Context) error {
	s.inputs = make([]input, len(s.Inputs))
	keep := context.AfterFunc(ctx, func() { s.worker.Stop(nil) })
	err := s.serve()
	if err == nil {
		err = s.worker.SaveMounts() // once the worker is stopped, a save has only seconds
	}
	for i := range s.inputs {
		s.inputs[i].release()
	}
	if !keep() {
		s.reusable = false
		return context.Cause(ctx)
	}
	return err
}

// serve sends the task, and handles the worker's frames until the task ends.
func (s *session) serve() error {
	header, err := json.Marshal(taskFrame{s.Header, len(s.Inputs), s.slots, s.MayKeep})
	if err != nil {
		return fmt.Errorf("encoding a task: %w", err)
	}
	if _, err := s.worker.Write(frame.Append(nil, frameTask, header)); err != nil {
		return err
	}
	buffer := chunks.Get().(*[frame.HeaderSize + chunkSize]byte)
	defer chunks.Put(buffer)
	for err == nil {
		var kind frame.Kind
		var size int64
		if kind, size, err = frame.ReadHeader(s.worker.Out); errors.Is(err, frame.ErrMalformed) {
			s.Begun = true
			return violation("a %v", err)
		} else if err != nil {
			break
		}
		s.Begun = true
		payload := io.LimitReader(s.worker.Out, size)
		switch {
		case kind == frameRead && size == 4:
			err = s.answer(payload)
		case kind == frameOutput:
			if s.printed += size; s.MaxOutput > 0 && s.printed > s.MaxOutput {
				return &subprocess.Error{Kind: protocol.FailOutput, Text: fmt.Sprintf("the program printed more than its limit of %d bytes", s.MaxOutput)}
			}
			_, err = io.CopyBuffer(s.Out, payload, buffer[:])
		case kind == frameLog:
			_, err = io.CopyBuffer(stream.Sink(s.log.writeFrame), payload, buffer[:])
		case (kind == frameDone || kind == frameLast) && size == 0:
			s.reusable = kind == frameDone
			return nil
		case kind == frameFailed && size <= maxReason:
			var reason []byte
			if reason, err = io.ReadAll(payload); err == nil {
				err = &subprocess.Error{Kind: protocol.FailExit, Code: 1, Text: string(reason), Reported: true}
			}
		default:
			err = s.optional(kind, size, payload)
		}
	}
	return err
}

// optional handles the frames that a worker need not use.
func (s *session) optional(kind frame.Kind, size int64, payload io.Reader) error {
	switch {
	case kind == frameBegin && size == 0:
		return nil
	case kind == frameKeep && size == 0 && s.MayKeep:
		s.worker.Keep()
		return nil
	case kind == frameReopen && size == 4:
		return s.reopen(payload)
	case kind == frameSync && size == 0:
		s.log.sync(s.worker.Exited())
		return nil
	case kind == framePeak && size == 8:
		return binary.Read(payload, binary.BigEndian, &s.PeakMemory)
	case kind == frameFault && size <= maxReason:
		text, err := io.ReadAll(payload)
		if err != nil {
			return err
		}
		// Only the node may blame a host, an input or a limit.
		if how, reason, _ := strings.Cut(string(text), " "); how == string(protocol.FailTrap) || how == string(protocol.FailLoad) {
			return &subprocess.Error{Kind: protocol.FailKind(how), Text: reason, Reported: true}
		}
	}
	return violation("a frame of type %q and %d bytes", kind, size)
}

// reopen starts the side input that a request names again.
func (s *session) reopen(request io.Reader) error {
	var number uint32
	if err := binary.Read(request, binary.BigEndian, &number); err != nil {
		return err
	}
	side := int64(number) - int64(len(s.inputs)-s.Beside)
	if side < 0 || side >= int64(s.Beside) {
		return violation("a request to reopen input %d, which is not a side input", number)
	}
	s.inputs[number].release()
	s.Inputs[number] = s.Reopen(int(side))
	return nil
}

// answer sends the next chunk of the input that a request names.
func (s *session) answer(request io.Reader) error {
	var number uint32
	if err := binary.Read(request, binary.BigEndian, &number); err != nil {
		return err
	}
	if int64(number) >= int64(len(s.inputs)) {
		return violation("a request for input %d of %d", number, len(s.inputs))
	}
	in, from := &s.inputs[number], s.Inputs[number]
	if in.buffer == nil {
		in.buffer = chunks.Get().(*[frame.HeaderSize + chunkSize]byte)
		if err := in.fill(from); err != nil {
			return err
		}
	}
	data := in.buffer[:frame.HeaderSize+in.size]
	frame.PutHeader(data, frameData)
	if _, err := s.worker.Write(data); err != nil {
		return err
	}
	return in.fill(from)
}

// fill reads the next chunk. Unlike io.ReadFull, it does not mistake a reader's own
// io.ErrUnexpectedEOF for the end.
func (in *input) fill(from io.Reader) error {
	for in.size = 0; in.size < chunkSize && !in.ended; {
		n, err := from.Read(in.buffer[frame.HeaderSize+in.size:])
		in.size += n
		if in.ended = err == io.EOF; err != nil && !in.ended { // readers return io.EOF unwrapped
			return err
		}
	}
	return nil
}

func violation(format string, args ...any) error {
	return &subprocess.Error{Kind: protocol.FailRecord,
		Text: "the resident command sent " + fmt.Sprintf(format, args...) + "; its standard output must consist of frames"}
}
