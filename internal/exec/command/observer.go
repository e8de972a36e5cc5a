package command

import (
	"bytes"
	"encoding/gob"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
)

// ScriptObserver follows a script in order to save its state. Its methods are called in this order, from
// the goroutine of subprocess.Pool.Run. If the child dies, the later calls are missing.
type ScriptObserver interface {
	// Starting is called when the script's directory is ready.
	Starting(ScriptStart)
	// Ending is called when the script's grace period begins, if it has one, and when its first process has exited.
	// Terminated means that the script is alive, and has not yet got SIGTERM.
	Ending(terminated bool)
	// Exited is called when all of the script's processes are gone. Its directory stays until this returns.
	Exited(ScriptExit)
}

// ScriptStart describes the directory of a script.
type ScriptStart struct {
	Dir     string
	Returns []shellcmd.Return // the outputs in it
	Placed  time.Time         // only the inputs have last changed before this
	Inputs  []string          // their names, sorted
	Covered []string          // see workspace.Dir.Covered
	// OwnDir is the script's shellcmd.Command.OwnCheckpointDir.
	OwnDir string
	// WorkDir is its shellcmd.Command.WorkDir. It is empty for a Single, whose user writes only the outputs.
	WorkDir string
	Secrets []string // see Shown
	// HasLogFiles means that some outputs are copies of what the script prints. They are complete only after Flush.
	HasLogFiles bool
	// Flush waits for what the script has printed. It may be used from one other goroutine, until Ending.
	Flush subprocess.Flush
}

// Shown returns the name by which the user knows an entry of the directory, without any secret in it.
func (s *ScriptStart) Shown(name string) string {
	e := shellcmd.Command{Dir: s.WorkDir}
	return strings.ToValidUTF8(redact.String(e.FromWorkDir(name), s.Secrets), "?")
}

// ScriptExit describes how a script has ended.
type ScriptExit struct {
	Succeeded bool
	// Intact means that no process was killed while it wrote a file that has changed since the given
	// time, which may be zero.
	Intact bool
	Since  time.Time
	// Handled means that the script's SIGTERM came from the machine, and that the script had a handler for it.
	// Since is then only when the node noticed the signal, and a quick handler may have finished before.
	Handled bool
}

// event carries one call of a ScriptObserver from the child to the node.
type event struct {
	Kind       eventKind
	Start      ScriptStart   // of eventStarting
	Terminated bool          // of eventEnding
	Grace      time.Duration // of eventEnding, if the grace period begins
	Exit       ScriptExit    // of eventExited
}

type eventKind int

const (
	eventStarting eventKind = iota + 1
	eventEnding
	eventExited
)

// encode uses gob, which unlike CBOR allows any bytes in a name.
func (e event) encode() []byte {
	var b bytes.Buffer
	_ = gob.NewEncoder(&b).Encode(e) // the types are all encodable
	return b.Bytes()
}

// observe passes an encoded event to the script's observer. The reply to eventExited is empty unless the
// script was dropped.
func (s *Script) observe(encoded []byte, flush subprocess.Flush) (reply []byte) {
	var e event
	_ = gob.NewDecoder(bytes.NewReader(encoded)).Decode(&e) // the child is this binary
	switch e.Kind {
	case eventStarting:
		e.Start.Flush = flush
		s.Observer.Starting(e.Start)
	case eventEnding:
		if s.OnGrace != nil && e.Grace > 0 {
			s.OnGrace(e.Grace)
		}
		s.Observer.Ending(e.Terminated)
	case eventExited:
		if s.OnGrace != nil {
			s.OnGrace(0)
		}
		s.Observer.Exited(e.Exit)
		if s.Dropped != nil && s.Dropped() {
			return []byte{1}
		}
	}
	return nil
}
