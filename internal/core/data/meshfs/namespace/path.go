package namespace

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Limits on names and link targets, in bytes. They match those of Linux.
const (
	MaxName   = 255
	MaxTarget = 4096
)

// Clean returns the canonical form of an absolute path, which may begin with api.TreePrefix. It
// rejects "..", because where that leads depends on symbolic links. It fails with api.ErrInput.
func Clean(name string) (string, error) {
	name = strings.TrimPrefix(name, api.TreePrefix)
	if !strings.HasPrefix(name, "/") {
		return "", fmt.Errorf("%w: the path %q does not begin with /", api.ErrInput, name)
	}
	clean := path.Clean(name)
	switch {
	case len(clean) > protocol.MaxEntryKey:
		return "", fmt.Errorf("%w: the path has %d bytes; the limit is %d", api.ErrInput, len(clean), protocol.MaxEntryKey)
	case slices.Contains(strings.Split(name, "/"), ".."):
		return "", fmt.Errorf("%w: the path %.200s has a .. in it; name the folder directly", api.ErrInput, name)
	case !utf8.ValidString(clean) || strings.ContainsRune(clean, 0):
		return "", fmt.Errorf("%w: the path %q is not text (UTF-8)", api.ErrInput, name)
	}
	for part := range strings.SplitSeq(clean, "/") {
		if len(part) > MaxName {
			return "", fmt.Errorf("%w: a name in the path has %d bytes; the limit is %d", api.ErrInput, len(part), MaxName)
		}
	}
	return clean, nil
}

// IsClean reports whether a key, which any member may have written, is a path in canonical form. No
// listing shows other keys.
func IsClean(key string) bool {
	clean, err := Clean(key)
	return err == nil && clean == key
}

// ConflictPath returns the path of the conflict file for a version of name: "a.txt" becomes
// "a.conflict-20260102T030405-7kPZ3jQ2.txt", with the time of the write in UTC and the end of the
// writer's ID. A long name is shortened to fit.
func ConflictPath(name string, written time.Time, by peer.ID) string {
	dir, base := path.Split(name)
	id := by.String()
	mark := fmt.Sprintf(".conflict-%s-%s", written.UTC().Format("20060102T150405"), id[max(0, len(id)-8):])
	// In a directory close to the path limit, even the mark alone exceeds it. Such a conflict file is
	// listed, and becomes accessible when the directory is moved to a shorter path.
	room := max(0, min(MaxName, protocol.MaxEntryKey-len(dir))-len(mark))
	ext := path.Ext(base)
	if ext == base || len(ext) > room || strings.HasPrefix(ext, ".conflict-") { // these are not extensions
		ext = ""
	}
	stem := strings.TrimSuffix(base, ext)
	for len(stem)+len(ext) > room {
		_, size := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-size]
	}
	return dir + stem + mark + ext
}

var conflictName = regexp.MustCompile(`(?s)^(.*)\.conflict-\d{8}T\d{6}-[0-9A-Za-z]{1,8}(\.[^.]*)?$`)

// ConflictOf reports whether name has the form of a conflict file, and returns the path that it
// conflicts with. That path is "" if the name is so long that ConflictPath may have shortened it.
func ConflictOf(name string) (original string, ok bool) {
	dir, base := path.Split(name)
	if !strings.Contains(base, ".conflict-") {
		return "", false
	}
	m := conflictName.FindStringSubmatch(base)
	if m == nil {
		return "", false
	}
	if min(MaxName-len(base), protocol.MaxEntryKey-len(name)) < utf8.UTFMax {
		return "", true
	}
	return dir + m[1] + m[2], true
}
