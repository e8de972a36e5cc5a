package attach

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
)

// On the socket of a request:
//
//	node:  a request; for a session, any number of controls
//	child: a reply, and unless that is an error, the descriptors; for a session, another reply at its end

// maxMessage has room for the longest command and its variables.
const maxMessage = 1 << 20

type request struct {
	Port      int // if not 0, the port to dial
	ListPorts bool
	Session   Request
}

// control has one change to a session.
type control struct {
	Size   Size
	Signal syscall.Signal
}

type reply struct {
	Failure string
	Class   int // one more than the index in classes of the error that Failure wraps, or 0
	Exit    Exit
	Ports   []int
}

var classes = []error{ErrNotListening, ErrEnded, ErrUnsupported, ErrNoShell, ErrReplaced, ErrTooMany, ErrNotOpened}

func failure(err error) reply {
	at := slices.IndexFunc(classes, func(class error) bool { return errors.Is(err, class) })
	return reply{Failure: err.Error(), Class: at + 1}
}

func (r reply) err() error {
	switch {
	case r.Failure == "":
		return nil
	case r.Class < 1 || r.Class > len(classes):
		return errors.New(r.Failure)
	}
	return &childError{r.Failure, classes[r.Class-1]}
}

// childError is an error that the child has reported.
type childError struct {
	text  string
	class error
}

func (e *childError) Error() string { return e.text }
func (e *childError) Unwrap() error { return e.class }

// send writes a message with one call. It uses gob, which unlike CBOR allows any bytes in a string.
func send(w io.Writer, message any) error {
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(message); err != nil {
		return err
	}
	if body.Len() > maxMessage {
		return errTooLarge
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(body.Len())), body.Bytes()...))
	return err
}

var errTooLarge = fmt.Errorf("the command and its variables must have less than %d bytes", maxMessage)

// receive reads a message and nothing more, because a buffer would drop the descriptors that follow it.
func receive(r io.Reader, message any) error {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > maxMessage {
		return errTooLarge
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return gob.NewDecoder(bytes.NewReader(body)).Decode(message)
}

// streams are one side's ends of a session's standard input, output and error.
type streams [3]*os.File

// newStreams returns the ends for the node and those for the session.
func newStreams() (node, session streams, err error) {
	session[0], node[0], err = os.Pipe()
	for i := 1; i < len(node) && err == nil; i++ {
		node[i], session[i], err = os.Pipe()
	}
	if err != nil {
		node.close()
		session.close()
	}
	return node, session, err
}

func (s streams) close() {
	for _, f := range s {
		if f != nil {
			f.Close()
		}
	}
}
