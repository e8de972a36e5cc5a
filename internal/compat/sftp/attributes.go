package sftp

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// The flags that say which attributes are present.
const (
	hasSize = 1 << iota
	hasOwner
	hasMode
	hasTimes
)

// attributes are those that a client sets. Extended ones would follow, and are ignored.
type attributes struct {
	flags    uint32
	size     int64
	uid, gid int
	mode     uint32
	times    []unix.Timeval // of the last access and the last change
}

func (d *decoder) attributes() attributes {
	a := attributes{flags: d.uint32()}
	if a.has(hasSize) {
		a.size = d.int64()
	}
	if a.has(hasOwner) {
		a.uid = int(d.uint32())
		a.gid = int(d.uint32())
	}
	if a.has(hasMode) {
		a.mode = d.uint32() & 0o7777
	}
	if a.has(hasTimes) {
		for range 2 {
			a.times = append(a.times, unix.NsecToTimeval(int64(d.uint32())*int64(time.Second)))
		}
	}
	return a
}

func (a attributes) has(flag uint32) bool { return a.flags&flag != 0 }

// modeOr returns the mode of a new file, before the umask applies.
func (a attributes) modeOr(fallback uint32) uint32 {
	if a.has(hasMode) {
		return a.mode
	}
	return fallback
}

// applyToPath sets as many attributes as it can, and returns the last error.
func (a attributes) applyToPath(path string) (err error) {
	if a.has(hasSize) {
		err = unix.Truncate(path, a.size)
	}
	if a.has(hasMode) {
		err = cmp.Or(unix.Chmod(path, a.mode), err)
	}
	if a.has(hasTimes) {
		err = cmp.Or(unix.Utimes(path, a.times), err)
	}
	if a.has(hasOwner) {
		err = cmp.Or(unix.Chown(path, a.uid, a.gid), err)
	}
	return err
}

// applyToFile is like applyToPath for an open file, which may have been renamed.
func (a attributes) applyToFile(fd int) (err error) {
	if a.has(hasSize) {
		err = unix.Ftruncate(fd, a.size)
	}
	if a.has(hasMode) {
		err = cmp.Or(unix.Fchmod(fd, a.mode), err)
	}
	if a.has(hasTimes) {
		err = cmp.Or(unix.Futimes(fd, a.times), err)
	}
	if a.has(hasOwner) {
		err = cmp.Or(unix.Fchown(fd, a.uid, a.gid), err)
	}
	return err
}

func (p packet) attributes(st *unix.Stat_t) packet {
	p = p.uint32(hasSize | hasOwner | hasMode | hasTimes)
	p = p.uint64(uint64(st.Size))
	p = p.uint32(st.Uid).uint32(st.Gid)
	p = p.uint32(uint32(st.Mode))
	return p.uint32(uint32(st.Atim.Sec)).uint32(uint32(st.Mtim.Sec))
}

// halfYear is the age from which a listing shows a file's year instead of its time.
const halfYear = 182 * 24 * time.Hour

// lister formats entries as ls -l does. It remembers the last owner, which most entries share.
type lister struct {
	uid, gid    uint32
	user, group string
}

func (l *lister) line(name string, st *unix.Stat_t) string {
	if l.user == "" || l.uid != st.Uid || l.gid != st.Gid {
		l.lookUp(st.Uid, st.Gid)
	}
	changed := time.Unix(st.Mtim.Unix())
	layout := "Jan _2 15:04"
	if age := time.Since(changed); age < 0 || age > halfYear {
		layout = "Jan _2  2006"
	}
	return fmt.Sprintf("%s  %3d %-8s %-8s %8d %s %s",
		modeText(uint32(st.Mode)), st.Nlink, l.user, l.group, st.Size, changed.Format(layout), name)
}

func (l *lister) lookUp(uid, gid uint32) {
	*l = lister{uid: uid, gid: gid, user: strconv.Itoa(int(uid)), group: strconv.Itoa(int(gid))}
	if found, err := user.LookupId(l.user); err == nil {
		l.user = found.Username
	}
	if found, err := user.LookupGroupId(l.group); err == nil {
		l.group = found.Name
	}
}

func modeText(mode uint32) []byte {
	const typeLetters = "?pc?d?b?-?l?s???" // for each value of the bits of S_IFMT
	text := []byte(os.FileMode(mode).Perm().String())
	text[0] = typeLetters[(mode&unix.S_IFMT)>>12]
	for i, special := range []uint32{unix.S_ISUID, unix.S_ISGID, unix.S_ISVTX} {
		execute := &text[3*i+3]
		switch {
		case mode&special == 0:
		case *execute == 'x':
			*execute = "sst"[i]
		default:
			*execute = "SST"[i]
		}
	}
	return text
}
