package sftp

import (
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// The flags with which a client opens a file.
const (
	openRead = 1 << iota
	openWrite
	openAppend
	openCreate
	openTruncate
	openExclusive
)

// namesPerReply keeps a part of a listing well below maxPacket.
const namesPerReply = 100

var errNoHandle = errors.New("the handle is not open")

// handle is an open file or directory.
type handle struct {
	file    *os.File
	appends bool
}

func openFlags(requested uint32) (flags int) {
	switch requested & (openRead | openWrite) {
	case openRead | openWrite:
		flags = unix.O_RDWR
	case openWrite:
		flags = unix.O_WRONLY
	}
	for bit, flag := range map[uint32]int{
		openAppend: unix.O_APPEND, openCreate: unix.O_CREAT, openTruncate: unix.O_TRUNC, openExclusive: unix.O_EXCL,
	} {
		if requested&bit != 0 {
			flags |= flag
		}
	}
	return flags
}

func (s *server) open(path string, flags int, mode uint32) (packet, error) {
	file, err := os.OpenFile(path, flags, os.FileMode(mode).Perm()) // a sandbox would refuse a setuid file
	if err != nil {
		return nil, err
	}
	name := strconv.FormatUint(s.opened, 10)
	s.opened++
	s.handles[name] = &handle{file: file, appends: flags&unix.O_APPEND != 0}
	return packet{typeHandle}.string(name), nil
}

func (s *server) performOnHandle(q request) (packet, error) {
	h := s.handles[q.name]
	if h == nil {
		return nil, errNoHandle
	}
	switch q.kind {
	case typeClose:
		delete(s.handles, q.name)
		return nil, h.file.Close()
	case typeRead:
		n, err := h.file.ReadAt(s.buffer[:min(q.length, maxRead)], q.offset)
		if n > 0 {
			err = nil // the next read reports it
		}
		return packet{typeData}.bytes(s.buffer[:n]), err
	case typeWrite:
		return nil, h.write(q.data, q.offset)
	case typeFstat:
		var st unix.Stat_t
		err := unix.Fstat(h.fd(), &st)
		return packet{typeAttributes}.attributes(&st), err
	case typeFsetstat:
		return nil, q.attrs.applyToFile(h.fd())
	case typeReaddir:
		return s.list(h)
	}
	return nil, h.file.Sync()
}

func (h *handle) fd() int { return int(h.file.Fd()) }

// write ignores the offset of an append, because the file may have grown since the client saw its size.
func (h *handle) write(data []byte, offset int64) (err error) {
	if h.appends {
		_, err = h.file.Write(data)
	} else {
		_, err = h.file.WriteAt(data, offset)
	}
	return err
}

// list returns further entries of a directory, or io.EOF. It omits only those that have just been removed.
func (s *server) list(h *handle) (packet, error) {
	var entries packet
	var count uint32
	for count < namesPerReply {
		name, st, err := h.nextEntry()
		if errors.Is(err, io.EOF) && count > 0 {
			break
		}
		if err != nil {
			return nil, err
		}
		if st != nil {
			entries = entries.string(name).string(s.lister.line(name, st)).attributes(st)
			count++
		}
	}
	return append(packet{typeName}.uint32(count), entries...), nil
}

// nextEntry returns no attributes for an entry that no longer exists.
func (h *handle) nextEntry() (string, *unix.Stat_t, error) {
	names, err := h.file.Readdirnames(1)
	if err != nil {
		return "", nil, err
	}
	for {
		var st unix.Stat_t
		switch err := unix.Fstatat(h.fd(), names[0], &st, unix.AT_SYMLINK_NOFOLLOW); err {
		case unix.EINTR: // repeating the whole request would lose entries
		case unix.ENOENT:
			return names[0], nil, nil
		default:
			return names[0], &st, err
		}
	}
}
