package receive

import (
	"cmp"
	"io/fs"
	"iter"
	"os"
	"reflect"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// Inputs looks up what was sent to one task. Package sent implements it.
type Inputs interface {
	// Find returns the input that the task would report under a name, or nil if none was sent.
	Find(reported string) (*Original, error)
	// IsProject reports whether the task ran in a project. A report does not tell that from a Slurm script.
	IsProject() (bool, error)
	// HasSamePaths reports whether the task had the submitter's paths, as a project does, or that is unknown.
	HasSamePaths() bool
	// Returns reports whether a --return names a reported entry, a path in it, or a directory above it. Wildcards
	// name nothing, and neither does a directory that holds the working directory.
	Returns(reported string) bool
	// Role says whether the command names a reported file as an output.
	Role(reported string) Role
	// Earlier yields the versions of an entry that the task returned in the jobs that it retries, newest first.
	// It is asked only about a version that the Memory does not know.
	Earlier(reported string) iter.Seq[*Original]
	// RetriedCheckpoint returns the reported name of the directory of --checkpoint if the task is a retry, or "".
	RetriedCheckpoint() string
}

// Role is what a command's text and flags say about a file that it returns.
type Role int

// The roles.
const (
	Unnamed Role = iota // the command may have meant to read it, or to append to it
	Output              // the command replaces it, or a --return other than that of all changes selects it
	Private             // it is the command's alone: its log, or a file in the directory that keeps an array's task apart
)

// Original is an entry as it was sent, or as an earlier job returned it.
type Original struct {
	Version *shellcmd.Version
	// Equals reports whether a local regular file has its content. It is nil for a directory or a link.
	Equals func(local string) bool
	// Extract passes an input to create, under the given name. It is nil for any other entry.
	Extract func(name string, create shellcmd.CreateFunc) error
}

// matches reports whether a local entry equals o. A link may have been sent as the file that it leads to.
func (o *Original) matches(name string, info fs.FileInfo) bool {
	if o.Equals == nil {
		return looksLike(o.Version, name, info)
	}
	target, err := os.Stat(name)
	return err == nil && target.Mode().IsRegular() && o.Equals(name)
}

// Sent is what the caller knows about the input behind a returned file. The zero value knows nothing.
type Sent struct {
	// Job and Task say whose result the file is. Task is the index of a command, or dirrecord.NoTask.
	Job  protocol.CID
	Task int
	// Inputs is asked only about paths that exist here. If it is nil or fails, the size and the modification
	// time in the worker's report stand for the content.
	Inputs Inputs
	// Reported is the name of the file in its report, if the caller has changed that.
	Reported string
	// Saw, if set, reports whether a local version is the very one that was sent, without reading it.
	Saw func(fs.FileInfo) bool
	// Elsewhere means that the task got no input of this name from the path to which it returns.
	Elsewhere bool
	// WasHere means that the input certainly came from that path, so the user has deleted it if it is missing.
	WasHere bool
}

// comparison relates the versions of one path to what its task got.
type comparison interface {
	// knows returns what the task knows of the version that is here.
	knows(fs.FileInfo) knowledge
	// isEdited reports whether the path was sent, and now leads to something else.
	isEdited() bool
	// isUnchanged reports whether a temporary file or link is certainly what was sent.
	isUnchanged(temp string) bool
}

// knowsFunc is a comparison without the content that was sent, so the last writer gets the path. Python workers
// need that, because they take turns with their program.
type knowsFunc func(fs.FileInfo) knowledge

func (k knowsFunc) knows(info fs.FileInfo) knowledge { return k(info) }
func (knowsFunc) isEdited() bool                     { return false }
func (knowsFunc) isUnchanged(string) bool            { return false }

// byContent is the comparison for a file in a command's report. It remembers what it has read.
type byContent struct {
	Sent
	r    *Receiver
	file shellcmd.File
	to   string

	searched      bool
	original      *Original // nil if the path was not sent
	isUnreachable bool      // Inputs has failed

	read  fs.FileInfo // the local version that was last read
	equal bool        // whether that equals original

	traced      fs.FileInfo // the local version that isFromEarlierJob last examined
	fromEarlier bool        // its answer
}

// compare returns the comparison for a reported file that belongs at a local path.
func (r *Receiver) compare(f shellcmd.File, to string, sent Sent) *byContent {
	return &byContent{Sent: sent, r: r, file: f, to: to}
}

// local returns the path at which the version that is here can be read.
func (c *byContent) local() string { return c.r.current(c.to) }

func (c *byContent) reportedName() string { return cmp.Or(c.Reported, c.file.Name) }

func (c *byContent) id() taskID { return taskID{c.Job, c.Task} }

// role returns that of the file. What the user asks for apart from a result, such as leftovers, counts as an output.
func (c *byContent) role() Role {
	if c.Inputs == nil {
		return Output
	}
	return c.Inputs.Role(c.reportedName())
}

// had returns the version that the task had, according to its worker. An earlier job may have returned that.
func (c *byContent) had() *shellcmd.Version {
	if c.file.New > 0 {
		return nil
	}
	return c.file.Was
}

// find returns what was sent, or nil.
func (c *byContent) find() *Original {
	if c.searched || c.Elsewhere {
		return c.original
	}
	c.searched = true
	if c.Inputs != nil {
		if found, err := c.Inputs.Find(c.reportedName()); err == nil {
			c.original = found
			return found
		}
		c.isUnreachable = true
	}
	if had := c.had(); had != nil {
		c.original = &Original{Version: had}
	}
	return c.original
}

// hasContent reports whether a regular file was sent, and its content is known.
func (c *byContent) hasContent() bool { return c.find() != nil && c.original.Equals != nil }

// equalsOriginal reports whether the file that the path leads to has the content that was sent.
func (c *byContent) equalsOriginal(info fs.FileInfo) bool {
	if !info.Mode().IsRegular() || !c.hasContent() {
		return false
	}
	if !isVersion(c.read, info) {
		c.read = info
		c.equal = c.original.Equals(c.local())
	}
	return c.equal
}

func (c *byContent) knows(info fs.FileInfo) knowledge {
	known := c.knowsAsInput(info)
	if known == unknown && isLink(info) && c.dropsSentLink() {
		return similar
	}
	if known == unknown && !info.IsDir() && c.isFetched(info) {
		return similar
	}
	return known
}

// dropsSentLink reports whether the task has removed or replaced its copy of the file to which the link here leads.
func (c *byContent) dropsSentLink() bool {
	if !c.file.Removed && !c.file.Replaced {
		return false
	}
	target, err := os.Stat(c.local())
	return err == nil && target.Mode().IsRegular() && c.knowsAsInput(target) != unknown
}

// isFetched reports whether the version that is here has come from the task's job, or from one before it.
func (c *byContent) isFetched(info fs.FileInfo) bool {
	return c.r.Memory.isFetched(c.r.key(c.to)) || c.isFromEarlierJob(info)
}

// wasSentInVain reports whether the local file was sent, but the task has started from another version.
func (c *byContent) wasSentInVain() bool {
	return c.equal && c.had() != nil && !reflect.DeepEqual(c.had(), c.original.Version)
}

func (c *byContent) knowsAsInput(info fs.FileInfo) knowledge {
	switch {
	case c.Saw != nil && c.Saw(info):
		return input
	case c.equalsOriginal(info):
		return similar
	case !looksLike(c.had(), c.local(), info):
		return unknown
	case isLink(info):
		return similar
	case c.Saw != nil: // it knows better than the size and the time
		return unknown
	case info.IsDir():
		return similar
	case c.hasContent() && c.original.Version.Matches(info): // an edit has kept both
		return unknown
	case c.hadUnsentVersion() && isWrittenHere(info): // the user and a dependency have written it in the same tick
		return unknown
	}
	return similar
}

// hadUnsentVersion reports whether the version that the task had was certainly not sent to it.
func (c *byContent) hadUnsentVersion() bool {
	sent := c.find()
	if c.Inputs == nil || c.isUnreachable || c.Elsewhere {
		return false
	}
	return sent == nil || !reflect.DeepEqual(sent.Version, c.had())
}

// isWrittenHere reports whether a file has its modification time from a write. A copy that keeps the time of its
// original has a later change time.
func isWrittenHere(info fs.FileInfo) bool {
	stamp := filetree.StampOf(info)
	return stamp.Changed == stamp.Modified
}

func (c *byContent) isEdited() bool {
	if c.find() == nil {
		return false
	}
	target, err := os.Stat(c.local()) // a link may have been sent as the file that it leads to
	return err != nil || c.knows(target) == unknown
}

func (c *byContent) isUnchanged(temp string) bool {
	if c.file.Link == "" {
		return c.hasContent() && c.original.Equals(temp)
	}
	if c.find() == nil || c.original.Version == nil {
		return false
	}
	return string(c.original.Version.Link) == c.file.Link
}
