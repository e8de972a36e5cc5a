package ranks

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// ageSamples is how often a node is asked for the age of its failure. The fastest question counts.
const ageSamples = 3

// member is the leader's view of one rank of an attempt. Its fields belong to collect until that sends frameDone
// as an event.
type member struct {
	rank   int
	link   *link
	events chan<- event // has room for all that it sends
	output *rankOutput
	files  *returned
	parts  *checkpoint.Gathering // nil if the script has one rank

	ready, started bool
	unread         []byte // of its report

	outcome *shellcmd.Outcome // nil unless its report is complete
	ending  *ending           // nil unless its node has sent one
	lost    error             // why its link has ended
	unsaved error             // why the leader could not keep its report
	endedAt time.Time         // see askAge
}

// event says that a member has sent frameReady or frameStarted, or has ended in any way.
type event struct {
	kind frame.Kind
	from *member
}

// collect reads what the rank's node sends during the attempt.
func (m *member) collect() {
	defer func() { m.events <- event{frameDone, m} }()
	defer m.output.flush()
	defer m.leaveParts()
	in := bufio.NewReader(m)
	outcome, err := shellcmd.ReadReport(in, shellcmd.Sink{Stdout: m.output.stdout(), Stderr: m.output.stderr(), File: m.files.create})
	isCutShort := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, shellcmd.ErrMalformed)
	switch {
	case err == nil:
		m.outcome = outcome
	case m.lost == nil && !isCutShort:
		m.unsaved = err
		return
	}
	extra, _ := io.Copy(io.Discard, in) // Read sets lost
	switch {
	case m.lost != nil || m.ending.Stopped || m.ending.Fault != nil:
	case err != nil:
		m.ending.Fault = &fault{Kind: protocol.FailHost, Text: "its report is unreadable: " + err.Error()}
	case extra > 0:
		m.ending.Fault = &fault{Kind: protocol.FailLoad, Text: "a task on several nodes must have exactly one command"}
	}
}

// Read returns the bytes of the rank's report, and handles the frames between them.
func (m *member) Read(p []byte) (int, error) {
	for len(m.unread) == 0 {
		switch {
		case m.lost != nil:
			return 0, m.lost
		case m.ending != nil:
			return 0, io.EOF
		}
		m.lost = m.handleFrame()
	}
	n := copy(p, m.unread)
	m.unread = m.unread[n:]
	return n, nil
}

func (m *member) handleFrame() error {
	kind, payload, err := m.link.receive()
	switch {
	case err != nil:
		return err
	case kind == frameReport:
		m.unread = payload
	case kind == frameEarlier && !m.ready: // the logs of earlier attempts have its lines
		_, m.unsaved = m.output.held.Write(payload)
		return m.unsaved
	case kind == frameNote:
		m.output.warn(string(payload))
	case kind == framePart && m.parts != nil:
		return m.hearPart(payload)
	case kind == frameReady && !m.ready:
		m.ready = true
		m.events <- event{kind, m}
	case kind == frameStarted && !m.started:
		m.started = true
		m.events <- event{kind, m}
	case kind == frameDone:
		m.ending = &ending{}
		return protocol.Decode(payload, m.ending)
	default:
		return unexpected(kind)
	}
	return nil
}

// isBroken reports whether a member has ended for a reason other than its script or a request to stop.
func (m *member) isBroken() bool { return m.lost != nil || m.unsaved != nil || m.ending.Fault != nil }

// hasFailed reports whether its script has failed by itself. The files that it has not made may come from others.
func (m *member) hasFailed() bool {
	if m.isBroken() || m.ending.Stopped {
		return false
	}
	return m.outcome.Exit != 0 || m.outcome.Signal != 0 || m.outcome.Reason != ""
}

// askAge sets endedAt to a time on the leader's clock, or else sets lost.
//
// The result is early by the time that the question has taken to arrive. A failure needs at least the difference of
// two such times to spread from one node to another, so a cause still comes before its effect.
func (m *member) askAge() {
	for range ageSamples {
		asked := time.Now()
		m.link.send(frameAskAge, nil)
		age, err := m.receiveAge()
		if err != nil {
			m.lost = err
			return
		}
		if at := asked.Add(-age); at.After(m.endedAt) {
			m.endedAt = at
		}
	}
}

func (m *member) receiveAge() (age time.Duration, err error) {
	kind, payload, err := m.link.receive()
	if err != nil {
		return 0, err
	}
	if kind != frameAge {
		return 0, fmt.Errorf("asking when it ended: %w", unexpected(kind))
	}
	err = protocol.Decode(payload, &age)
	return age, err
}
