package subprocess

import (
	"bytes"
	"encoding/gob"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// ScriptObserver follows a script in order to save its state. Its methods are called in this order, from
// the goroutine of Pool.Run. If the child dies, the later calls are missing.
type ScriptObserver interface {
	// Starting is called when the script's directory is ready.
	Starting(ScriptStart)
	// Ending is called before the script gets SIGTERM, if it does, and when its first process has exited.
	Ending(terminated bool)
	// Exited is called when all of the script's processes are gone. Its directory stays until this returns.
	Exited(ScriptExit)
}

// ScriptStart describes the directory of a script.
type ScriptStart struct {
	Dir     string
	Returns []shellcmd.Return // the outputs in it
	Placed  time.Time         // only the inputs have last changed before this
	Inputs  []string          // their names; they have frames of their own
}

// ScriptExit describes how a script has ended.
type ScriptExit struct {
	Succeeded bool
	// Intact means that no process was killed while it wrote a file that has changed since the given
	// time, which may be zero.
	Intact bool
	Since  time.Time
}

// ending is the content of an ending frame.
type ending struct {
	Grace time.Duration // 0 if the command has exited
}

// encodeEvent encodes the content of a script's frame. Unlike CBOR, gob allows any bytes in a name.
func encodeEvent(v any) []byte {
	var b bytes.Buffer
	_ = gob.NewEncoder(&b).Encode(v) // the types are all encodable
	return b.Bytes()
}

func decodeEvent[T any](content []byte) (v T) {
	_ = gob.NewDecoder(bytes.NewReader(content)).Decode(&v) // the child is this binary
	return v
}

// observe handles a frame about the course of a command.
func (t *task) observe(kind frame.Kind, content []byte) {
	observer := t.run.Script
	switch {
	case kind == frameEnding:
		grace := decodeEvent[ending](content).Grace
		if grace > 0 {
			t.spare(grace)
		}
		if observer != nil {
			observer.Ending(grace > 0)
		}
	case kind == frameInputs:
		t.inputNames = append(t.inputNames, content...)
	case kind == frameScript && observer != nil:
		start := decodeEvent[ScriptStart](content)
		start.Inputs = strings.FieldsFunc(string(t.inputNames), func(r rune) bool { return r == 0 })
		t.inputNames = nil
		observer.Starting(start)
	case kind == frameExited:
		if t.spare(maxSpared); observer != nil {
			observer.Exited(decodeEvent[ScriptExit](content))
		}
		t.spare(0)
		t.tell(frameSaved)
	}
}
