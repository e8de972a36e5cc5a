package setsync

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxRecords bounds a set.
	MaxRecords = 1 << 17
	// MaxPage bounds the hashes and the records in one frame. Earlier releases have no larger sets.
	MaxPage = 4096
	// MaxRecordBytes bounds the records in one message, leaving room for the hashes. Records that do not
	// fit are sent in the next exchange.
	MaxRecordBytes = protocol.MaxMessage - MaxPage*(sha256.Size+2) - 1<<10
)

// Page returns as many of the first records as fit in one message.
func Page(records []protocol.Signed) []protocol.Signed {
	const overhead = 32 // of a record's encoding
	room := MaxRecordBytes
	for i, r := range records {
		room -= len(r.Body) + len(r.Sig) + overhead
		if room < 0 || i == MaxPage {
			return records[:i]
		}
	}
	return records
}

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

// frame is a message, or hashes that belong to the next one.
type frame struct {
	_       struct{} `cbor:",toarray"`
	Have    [][]byte
	Records []protocol.Signed
	More    bool
}

// UnmarshalCBOR implements cbor.Unmarshaler. It also reads a message.
func (f *frame) UnmarshalCBOR(b []byte) error {
	type plain frame
	return protocol.DecodeGrown(b, 2, 3, (*plain)(f))
}

func write(w io.Writer, m message) error {
	for ; len(m.Have) > MaxPage; m.Have = m.Have[MaxPage:] {
		if err := protocol.WriteFrame(w, protocol.Encode(frame{Have: m.Have[:MaxPage], More: true})); err != nil {
			return err
		}
	}
	return protocol.WriteFrame(w, protocol.Encode(m))
}

func read(r *bufio.Reader) (m message, _ error) {
	for {
		var f frame
		b, err := protocol.ReadFrame(r, protocol.MaxMessage)
		if err == nil {
			err = protocol.Decode(b, &f)
		}
		if err != nil {
			return message{}, err
		}

		isLong := func(sum []byte) bool { return len(sum) > sha256.Size }
		if slices.ContainsFunc(f.Have, isLong) || f.More && len(f.Have) != MaxPage {
			return message{}, fmt.Errorf("%w: malformed hashes", protocol.ErrBounds)
		}
		m.Have = append(m.Have, f.Have...)
		m.Records = f.Records
		if len(m.Have) > MaxRecords || len(m.Records) > MaxPage {
			return message{}, fmt.Errorf("%w: %d records", protocol.ErrBounds, len(m.Have)+len(m.Records))
		}
		if !f.More {
			return m, nil
		}
	}
}
