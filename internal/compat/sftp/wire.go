package sftp

import (
	"encoding/binary"
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// The types of packets; see draft-ietf-secsh-filexfer-02.
const (
	typeInit = iota + 1
	typeVersion
	typeOpen
	typeClose
	typeRead
	typeWrite
	typeLstat
	typeFstat
	typeSetstat
	typeFsetstat
	typeOpendir
	typeReaddir
	typeRemove
	typeMkdir
	typeRmdir
	typeRealpath
	typeStat
	typeRename
	typeReadlink
	typeSymlink

	typeStatus        = 101
	typeHandle        = 102
	typeData          = 103
	typeName          = 104
	typeAttributes    = 105
	typeExtended      = 200
	typeExtendedReply = 201
)

// The codes of a status.
const (
	statusOK          = 0
	statusEOF         = 1
	statusNoSuchFile  = 2
	statusDenied      = 3
	statusFailure     = 4
	statusBadMessage  = 5
	statusUnsupported = 8
)

// decoder reads the fields of a packet. After the packet's end, it returns zeros and sets short.
type decoder struct {
	rest  []byte
	short bool
}

func (d *decoder) take(n uint32) []byte {
	if uint64(n) > uint64(len(d.rest)) {
		d.short = true
		return nil
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) number(size uint32) (value uint64) {
	for _, b := range d.take(size) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (d *decoder) uint32() uint32 { return uint32(d.number(4)) }
func (d *decoder) int64() int64   { return int64(d.number(8)) }
func (d *decoder) bytes() []byte  { return d.take(d.uint32()) }
func (d *decoder) string() string { return string(d.bytes()) }

// packet is a packet's type, followed by the fields after its ID.
type packet []byte

func (p packet) uint32(v uint32) packet { return binary.BigEndian.AppendUint32(p, v) }
func (p packet) uint64(v uint64) packet { return binary.BigEndian.AppendUint64(p, v) }
func (p packet) string(s string) packet { return append(p.uint32(uint32(len(s))), s...) }
func (p packet) bytes(b []byte) packet  { return append(p.uint32(uint32(len(b))), b...) }

// appendFramed appends the packet as it is sent.
func (p packet) appendFramed(to packet, id uint32) packet {
	to = append(to.uint32(uint32(len(p)+4)), p[0])
	return append(to.uint32(id), p[1:]...)
}

// request is a decoded packet. Its type decides which fields are set.
type request struct {
	kind      byte
	id        uint32
	extension string
	name      string // a path or a handle
	newName   string
	flags     uint32
	offset    int64
	length    uint32
	data      []byte
	attrs     attributes
}

var errMalformed = errors.New("the client sent a malformed packet")

func parseRequest(body []byte) (request, error) {
	d := &decoder{rest: body}
	q := request{kind: byte(d.number(1)), id: d.uint32()}
	if q.kind == typeExtended {
		q.extension = d.string()
	}
	isStandard := q.kind >= typeOpen && q.kind <= typeSymlink
	if isStandard || extensions[q.extension] != "" {
		q.name = d.string()
	}
	switch {
	case q.kind == typeOpen:
		q.flags = d.uint32()
		q.attrs = d.attributes()
	case q.kind == typeRead:
		q.offset = d.int64()
		q.length = d.uint32()
	case q.kind == typeWrite:
		q.offset = d.int64()
		q.data = d.bytes()
	case q.kind == typeSetstat, q.kind == typeFsetstat, q.kind == typeMkdir:
		q.attrs = d.attributes()
	case q.kind == typeRename, q.kind == typeSymlink, q.extension == posixRename, q.extension == hardLink:
		q.newName = d.string()
	}
	if d.short {
		return q, errMalformed
	}
	return q, nil
}

// statusOf returns the status for the outcome of a request.
func statusOf(err error) packet {
	text := "Success"
	if err != nil {
		text = err.Error()
	}
	return packet{typeStatus}.uint32(codeOf(err)).string(text).string("")
}

func codeOf(err error) uint32 {
	if err == nil {
		return statusOK
	}
	if errors.Is(err, io.EOF) {
		return statusEOF
	}
	errno, _ := errors.AsType[unix.Errno](err)
	switch errno {
	case unix.ENOENT, unix.ENOTDIR, unix.EBADF, unix.ELOOP:
		return statusNoSuchFile
	case unix.EPERM, unix.EACCES:
		return statusDenied
	case unix.ENAMETOOLONG, unix.EINVAL:
		return statusBadMessage
	case unix.ENOSYS:
		return statusUnsupported
	}
	return statusFailure
}
