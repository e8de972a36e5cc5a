package sshclient

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// packetHead is the size of the first of the two writes in which package ssh sends a large packet. No
// packet ends with such a write: with AES-GCM its size is 4 modulo 16, and those before are smaller.
const packetHead = 4096

// Package ssh grants a larger window after every 96 KiB, and each grant wakes every process on the path.
// Small packets that follow a bulk of incoming data are therefore sent together.
const (
	smallPacket = 64
	bulk        = 64 << 10
	// maxHeld keeps the withheld grants below half of a channel's window of 2 MiB.
	maxHeld   = 768 << 10
	maxHold   = 2 * time.Millisecond
	closeWait = time.Second
)

// Transport adapts a stream to package ssh, which sets no deadlines and writes one packet at a time.
func Transport(stream io.ReadWriteCloser) net.Conn { return &transport{ReadWriteCloser: stream} }

type transport struct {
	io.ReadWriteCloser
	unaddressed
	received atomic.Int64 // since the last packet was written

	mu      sync.Mutex
	pending []byte      // small packets that are held, and then the head of a packet
	hasHead bool        // the rest of that packet follows at once
	held    int64       // the bytes that were received before the held packets
	timer   *time.Timer // sends the held packets; nil without any
	err     error       // of an earlier write
}

func (t *transport) Read(p []byte) (int, error) {
	n, err := t.ReadWriteCloser.Read(p)
	t.received.Add(int64(n))
	return n, err
}

// Write passes on whole packets. A head would otherwise wake every process on the path by itself.
func (t *transport) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	received := t.received.Swap(0)
	mayHold := len(p) <= smallPacket && received >= bulk && t.held+received < maxHeld
	switch {
	case t.err != nil:
	case !t.hasHead && len(p) == packetHead:
		t.pending = append(t.pending, p...)
		t.hasHead = true
	case !t.hasHead && mayHold:
		t.pending = append(t.pending, p...)
		t.held += received
		if t.timer == nil {
			t.timer = time.AfterFunc(maxHold, t.release)
		}
	case len(t.pending) == 0:
		_, t.err = t.ReadWriteCloser.Write(p)
	default:
		t.pending = append(t.pending, p...)
		t.flush()
	}
	if t.err != nil {
		return 0, t.err
	}
	return len(p), nil
}

// release sends the held packets, unless a write is about to.
func (t *transport) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.pending) > 0 && !t.hasHead && t.err == nil {
		t.flush()
	}
}

// Close sends the held packets first. It does not wait long, because it must also interrupt a blocked write.
func (t *transport) Close() error {
	if t.mu.TryLock() { // otherwise a write is sending them
		isHolding := t.timer != nil
		t.mu.Unlock()
		if isHolding {
			giveUp := time.AfterFunc(closeWait, func() { _ = t.ReadWriteCloser.Close() })
			t.release()
			if !giveUp.Stop() {
				return nil
			}
		}
	}
	return t.ReadWriteCloser.Close()
}

// flush sends what is pending. The caller holds t.mu.
func (t *transport) flush() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	_, t.err = t.ReadWriteCloser.Write(t.pending)
	t.pending = t.pending[:0]
	t.hasHead = false
	t.held = 0
}

func (*transport) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (*transport) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (*transport) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// unaddressed gives a net.Conn the zero address at both ends.
type unaddressed struct{}

func (unaddressed) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4zero} }
func (unaddressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }
