package overlay

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	passwdPath = "/etc/passwd"
	groupPath  = "/etc/group"
	zonePath   = "/etc/localtime"
	// maxSetting limits a file of /etc that is read. A larger one counts as missing.
	maxSetting = 4 << 20
	// defaultName is that of a user or a group that the machine's files do not list.
	defaultName = "meshnode"
)

// The fields of a line in passwd and group.
const (
	idField   = 2
	homeField = 5
)

// AddSettings adds what programs need to know about this machine: the user and the group, the names of hosts, the
// time zone unless the image has one, and the name servers if the command has a network. It also provides /tmp.
func (d *Draft) AddSettings(home string, network bool) error {
	copied := []string{"/etc/hosts"}
	if network {
		copied = append(copied, "/etc/resolv.conf")
	}
	if d.read(zonePath) == nil {
		copied = append(copied, zonePath)
	}
	for _, path := range copied {
		if content := readMachine(path); content != nil {
			if err := d.replace(path, content); err != nil {
				return err
			}
		}
	}
	users := WithHome(d.read(passwdPath), nameOf(passwdPath, os.Geteuid()), home)
	return cmp.Or(d.replace(passwdPath, users), d.addGroup(), d.addTemporary())
}

func (d *Draft) addTemporary() error {
	path, err := d.Resolve("/tmp")
	if err != nil {
		return err
	}
	if mode, exists := d.mode(path); !exists || !mode.IsDir() {
		d.put(path, entry{mode: fs.ModeDir | fs.ModeSticky | 0o777, opaque: true})
	}
	return nil
}

func (d *Draft) addGroup() error {
	groups := d.read(groupPath)
	if find(groups, os.Getegid()) != nil {
		return nil
	}
	return d.replace(groupPath, withLine(groups, fmt.Sprintf("%s:x:%d:", nameOf(groupPath, os.Getegid()), os.Getegid())))
}

// read returns the content of one of the image's regular files, or nil.
func (d *Draft) read(path string) []byte {
	target, err := d.Resolve(path)
	if err != nil || d.hides(target) {
		return nil
	}
	return readFile(filepath.Join(d.image, target), 0)
}

// readMachine returns the content of one of the machine's regular files, or nil if it is private.
func readMachine(path string) []byte { return readFile(path, 0o004) }

// readFile returns the content of a regular file that has some permissions, or nil.
func readFile(local string, needed fs.FileMode) []byte {
	info, err := os.Stat(local)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if info.Mode()&needed != needed || info.Size() > maxSetting {
		return nil
	}
	content, _ := os.ReadFile(local) // then it counts as missing
	return content
}

// WithHome returns a password database in which this process's user has the given home. Java and ssh, among
// others, look there and ignore $HOME. If the user is missing, it is added under the given name.
func WithHome(users []byte, name, home string) []byte {
	if strings.ContainsAny(home, ":\n") {
		home = "/"
	}
	uid := strconv.Itoa(os.Geteuid())
	lines := strings.Split(string(users), "\n")
	for i, line := range lines {
		if fields := strings.Split(line, ":"); len(fields) > homeField && fields[idField] == uid {
			fields[homeField] = home
			lines[i] = strings.Join(fields, ":")
			return []byte(strings.Join(lines, "\n")) // only the first counts, and an image could have very many
		}
	}
	return withLine(users, fmt.Sprintf("%s:x:%s:%d::%s:/bin/sh", name, uid, os.Getegid(), home))
}

// withLine puts a line first, where it takes precedence over another of the same name.
func withLine(database []byte, line string) []byte { return slices.Concat([]byte(line+"\n"), database) }

// find returns the fields of the first line that has an ID, or nil.
func find(database []byte, id int) []string {
	for line := range bytes.Lines(database) {
		if fields := strings.Split(string(line), ":"); len(fields) > idField && fields[idField] == strconv.Itoa(id) {
			return fields
		}
	}
	return nil
}

// nameOf looks up an ID in one of the machine's databases.
func nameOf(path string, id int) string {
	if fields := find(readMachine(path), id); fields != nil {
		return fields[0]
	}
	return defaultName
}
