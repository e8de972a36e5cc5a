package dirrecord

import (
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Inputs has the files and links that were sent to a job, by their keys.
type Inputs map[string]Input

// Input is a local file as it was sent.
type Input struct {
	Size     int64
	Modified int64 // in Unix nanoseconds
	IsLink   bool  // the other fields then describe its target
}

// InputOf describes a file that is sent.
func InputOf(info fs.FileInfo) Input {
	return Input{Size: info.Size(), Modified: info.ModTime().UnixNano()}
}

// Versions has what a job's tasks have changed in a directory, by the keys of the paths.
type Versions map[string]Version

// NoTask is the Version.Task of a file whose command is not known.
const NoTask = -1

// Version is a file or a link as it has arrived, or a removal.
type Version struct {
	Task int               // the index of the command that has returned it, or NoTask
	Was  *shellcmd.Version // what that command had under the name, or nil
	New  int               // see shellcmd.File.New
	// Succeeded means that the command is known to have succeeded. A retry of its job then returns this version too.
	Succeeded bool

	// WasHere means that the path already had this content. The job has then only returned the user's own file, or one
	// that came from another job.
	WasHere bool

	// Restored means that the user has sent the path to a later job after this removal. If it is absent again, that is the
	// user's change.
	Restored bool

	Removed bool
	Link    string         // the target of a link
	Stamp   filetree.Stamp // of a regular file
	Sum     uint32         // likewise; see NewSum
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewSum returns the hash for Version.Sum. A checksum is enough, because it only has to notice the user's edits.
func NewSum() hash.Hash32 { return crc32.New(castagnoli) }

// IsAt reports whether a path has this version. It reads a file only if its size is the same and its stamp is not.
func (v Version) IsAt(path string) bool { return v.describes(inspect(path)) }

// entry is what a local path has now.
type entry struct {
	path string
	info fs.FileInfo
	err  error                  // of Lstat
	sum  func() (uint32, error) // reads the file at most once
}

func inspect(path string) entry {
	info, err := os.Lstat(path)
	sum := sync.OnceValues(func() (uint32, error) { return sumOf(path) })
	return entry{path: path, info: info, err: err, sum: sum}
}

func sumOf(path string) (uint32, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	sum := NewSum()
	_, err = io.Copy(sum, file)
	return sum.Sum32(), err
}

func (v Version) describes(e entry) bool {
	switch {
	case e.err != nil:
		return v.Removed && !v.Restored && filetree.IsAbsent(e.err)
	case v.Removed:
		return false
	case v.Link != "":
		target, _ := os.Readlink(e.path) // "" differs
		return target == v.Link
	case filetree.StampOf(e.info) == v.Stamp:
		return true
	case e.info.Mode() != v.Stamp.Mode || e.info.Size() != v.Stamp.Size:
		return false
	}
	sum, err := e.sum()
	return err == nil && sum == v.Sum
}

// hasContentOf reports whether two versions of a file or a link differ at most in their times and modes.
func (v Version) hasContentOf(other Version) bool {
	return v.Link == other.Link && v.Stamp.Size == other.Stamp.Size && v.Sum == other.Sum
}
