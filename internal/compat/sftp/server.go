package sftp

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	version = 3
	// maxPacket is OpenSSH's limit, and maxRead leaves room for a header in it.
	maxPacket = 256 << 10
	maxRead   = maxPacket - 1024
	// maxName is the length of a file's name on common file systems.
	maxName = 255
)

// Extensions of OpenSSH; see its file PROTOCOL.
const (
	posixRename = "posix-rename@openssh.com"
	hardLink    = "hardlink@openssh.com"
	statVFS     = "statvfs@openssh.com"
	fsync       = "fsync@openssh.com"
)

// extensions has the version of each.
var extensions = map[string]string{posixRename: "1", hardLink: "1", statVFS: "2", fsync: "1"}

// server serves one request at a time, so that appends keep their order.
type server struct {
	handles map[string]*handle // the process's limit on descriptors bounds them
	opened  uint64
	buffer  []byte // for reads
	lister  lister
}

// serve answers requests until in ends. The process's exit closes the files that the client has left open.
func serve(in io.Reader, out io.Writer) error {
	s := &server{handles: map[string]*handle{}, buffer: make([]byte, maxRead)}
	in = bufio.NewReader(in)
	buffer := make([]byte, maxPacket)
	var framed packet
	for {
		body, err := readPacket(in, buffer)
		if err != nil {
			return err
		}
		q, err := parseRequest(body)
		if err != nil {
			return err
		}
		if q.kind == typeInit {
			q.id = version // it takes the place of the ID
		}
		framed = s.answer(q).appendFramed(framed[:0], q.id)
		if _, err := out.Write(framed); err != nil {
			return err
		}
	}
}

func readPacket(in io.Reader, buffer []byte) ([]byte, error) {
	if _, err := io.ReadFull(in, buffer[:4]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(buffer)
	if size > uint32(len(buffer)) {
		return nil, errMalformed
	}
	_, err := io.ReadFull(in, buffer[:size])
	return buffer[:size], err
}

func (s *server) answer(q request) packet {
	reply, err := s.perform(q)
	for errors.Is(err, unix.EINTR) { // on FUSE, the runtime's signals interrupt any call
		reply, err = s.perform(q)
	}
	if err != nil || reply == nil {
		return statusOf(err)
	}
	return reply
}

// perform returns no packet if a status is the answer.
func (s *server) perform(q request) (packet, error) {
	switch q.kind {
	case typeInit:
		return greeting(), nil
	case typeOpen:
		return s.open(q.name, openFlags(q.flags), q.attrs.modeOr(0o666))
	case typeOpendir:
		return s.open(q.name, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	case typeClose, typeRead, typeWrite, typeFstat, typeFsetstat, typeReaddir:
		return s.performOnHandle(q)
	case typeStat:
		return stat(q.name, 0)
	case typeLstat:
		return stat(q.name, unix.AT_SYMLINK_NOFOLLOW)
	case typeSetstat:
		return nil, q.attrs.applyToPath(q.name)
	case typeRemove:
		return nil, unix.Unlink(q.name)
	case typeMkdir:
		return nil, unix.Mkdir(q.name, q.attrs.modeOr(0o777))
	case typeRmdir:
		return nil, unix.Rmdir(q.name)
	case typeRealpath:
		return oneName(realPath(q.name))
	case typeRename:
		return nil, renameToNew(q.name, q.newName)
	case typeReadlink:
		return oneName(os.Readlink(q.name))
	case typeSymlink: // the target comes first, as in OpenSSH and unlike in the draft
		return nil, unix.Symlink(q.name, q.newName)
	}
	return s.performExtension(q)
}

func (s *server) performExtension(q request) (packet, error) {
	switch q.extension {
	case posixRename:
		return nil, unix.Rename(q.name, q.newName)
	case hardLink:
		return nil, unix.Link(q.name, q.newName)
	case statVFS:
		return statFileSystem(q.name)
	case fsync:
		return s.performOnHandle(q)
	}
	return nil, unix.ENOSYS
}

func greeting() packet {
	p := packet{typeVersion}
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		p = p.string(name).string(extensions[name])
	}
	return p
}

func stat(path string, flags int) (packet, error) {
	var st unix.Stat_t
	err := unix.Fstatat(unix.AT_FDCWD, path, &st, flags)
	return packet{typeAttributes}.attributes(&st), err
}

// oneName returns a list of one name without attributes.
func oneName(name string, err error) (packet, error) {
	return packet{typeName}.uint32(1).string(name).string(name).uint32(0), err
}

// realPath resolves links. The last element may be missing, because clients ask before they create it.
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = dir + "/" + path // Join would apply ".." before the links
	}
	resolved, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, unix.ENOENT) {
		return resolved, err
	}
	dir, last := filepath.Split(strings.TrimRight(path, "/"))
	resolved, err = filepath.EvalSymlinks(dir)
	return filepath.Join(resolved, last), err
}

// renameToNew renames a file unless the new name exists. Where hard links work, that check cannot race.
func renameToNew(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if info.Mode().IsRegular() && os.Link(from, to) == nil {
		if err := os.Remove(from); err != nil {
			return errors.Join(err, os.Remove(to))
		}
		return nil
	}
	if _, err := os.Lstat(to); err == nil {
		return unix.EEXIST
	}
	return unix.Rename(from, to)
}

// statFileSystem returns the fields of struct statvfs.
func statFileSystem(path string) (packet, error) {
	const readOnly = 1 // on Linux, on macOS and in the protocol
	var st unix.Statfs_t
	err := unix.Statfs(path, &st)
	p := packet{typeExtendedReply}.uint64(uint64(st.Bsize)).uint64(uint64(st.Bsize))
	p = p.uint64(st.Blocks).uint64(st.Bfree).uint64(uint64(st.Bavail))
	p = p.uint64(st.Files).uint64(uint64(st.Ffree)).uint64(uint64(st.Ffree))
	return p.uint64(0).uint64(uint64(st.Flags) & readOnly).uint64(maxName), err
}
