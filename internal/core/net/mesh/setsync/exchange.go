package setsync

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxRecords bounds a set.
	MaxRecords = 4096
	// MaxRecordBytes bounds the records in one message, leaving room for the hashes. Records that do not
	// fit are sent in the next exchange.
	MaxRecordBytes = protocol.MaxMessage - MaxRecords*(sha256.Size+2) - 1<<10
)

// message lists the records that the sender has, and carries those that the receiver lacks.
type message struct {
	_       struct{} `cbor:",toarray"`
	Have    [][]byte // hashes
	Records []protocol.Signed
}

// exchange sends a peer the records that it lacks, and receives those that this node lacks.
func (s *Syncer) exchange(stream network.Stream) error {
	in := bufio.NewReader(stream)
	if err := write(stream, message{Have: s.cfg.Set.Sums()}); err != nil {
		return err
	}
	theirs, err := read(in)
	if err != nil {
		return err
	}

	s.Apply(theirs.Records)
	if err := write(stream, message{Records: s.cfg.Set.MissingFrom(theirs.Have)}); err != nil {
		return err
	}
	_, err = read(in) // the acknowledgment
	return err
}

// Serve is the stream handler for the protocol.
func (s *Syncer) Serve(stream network.Stream) {
	defer func() { _ = stream.Reset() }()
	if !s.cfg.IsMember(stream.Conn().RemotePeer()) || stream.SetDeadline(time.Now().Add(exchangeTimeout)) != nil {
		return
	}
	in := bufio.NewReader(stream)
	theirs, err := read(in)
	if err != nil {
		return
	}
	if write(stream, message{Have: s.cfg.Set.Sums(), Records: s.cfg.Set.MissingFrom(theirs.Have)}) != nil {
		return
	}

	rest, err := read(in)
	if err != nil {
		return
	}
	s.Apply(rest.Records)
	if write(stream, message{}) == nil {
		_ = stream.Close()
	}
}

func write(w io.Writer, m message) error { return protocol.WriteFrame(w, protocol.Encode(m)) }

func read(r *bufio.Reader) (message, error) {
	var m message
	b, err := protocol.ReadFrame(r, protocol.MaxMessage)
	if err == nil {
		err = protocol.Decode(b, &m)
	}
	if err == nil && (len(m.Have) > MaxRecords || len(m.Records) > MaxRecords) {
		err = fmt.Errorf("%w: %d records", protocol.ErrBounds, len(m.Have)+len(m.Records))
	}
	return m, err
}
