package sshserver

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// repeatingSocket returns its text from every read.
type repeatingSocket struct {
	Socket
	text string
}

func (s repeatingSocket) Read(p []byte) (int, error) { return copy(p, s.text), nil }

func TestOnlyTheStartOfAnAnswerCounts(t *testing.T) {
	const reads = 3
	for text, want := range map[string]int64{"": 0, "data: ping\n\n": 1, "HTTP/1.1 200 OK\r\n": reads} {
		r := &run{manifest: &protocol.Manifest{}}
		s := taskSocket{Socket: repeatingSocket{text: text}, task: r}
		for range reads {
			_, _ = s.Read(make([]byte, 64))
		}
		if r.answers.Load() != want || r.sent.Load() != int64(reads*len(text)) {
			t.Errorf("%q: counted %d answers in %d bytes", text, r.answers.Load(), r.sent.Load())
		}
	}
}
