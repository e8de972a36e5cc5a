package sshclient

import (
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// endless has unlimited input, and records the sizes of its writes.
type endless struct {
	mu     sync.Mutex
	writes []int
}

func (*endless) Read(p []byte) (int, error) { return len(p), nil }
func (*endless) Close() error               { return nil }

func (e *endless) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writes = append(e.writes, len(p))
	return len(p), nil
}

func TestTransportJoinsWrites(t *testing.T) {
	type step struct{ read, write int }
	const grant = 36
	pause := func(io.Closer) { time.Sleep(2 * maxHold) }
	for _, c := range []struct {
		name  string
		steps []step
		then  func(io.Closer)
		want  []int
	}{
		{"a keystroke", []step{{100, grant}}, nil, []int{grant}},
		{"a large packet", []step{{0, packetHead}, {0, 20}}, nil, []int{packetHead + 20}},
		{"grants up to the limit", slices.Repeat([]step{{maxHeld / 3, grant}}, 4), nil, []int{3 * grant}},
		{"a grant before data", []step{{bulk, grant}, {0, packetHead}, {bulk, 20}}, nil, []int{grant + packetHead + 20}},
		{"the last grant", []step{{bulk, grant}}, pause, []int{grant}},
		{"a grant before the end", []step{{bulk, grant}}, func(c io.Closer) { _ = c.Close() }, []int{grant}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stream := &endless{}
				conn := Transport(stream)
				for _, s := range c.steps {
					_, err := conn.Read(make([]byte, s.read))
					ok(t, err)
					_, err = conn.Write(make([]byte, s.write))
					ok(t, err)
				}
				if c.then != nil {
					c.then(conn)
				}
				stream.mu.Lock()
				defer stream.mu.Unlock()
				if !slices.Equal(stream.writes, c.want) {
					t.Errorf("writes = %v, want %v", stream.writes, c.want)
				}
			})
		})
	}
}
