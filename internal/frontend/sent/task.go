package sent

import (
	"bufio"
	"context"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/protocol"
)

// source provides the files of one task.
type source struct {
	input  func(io.Writer) error                    // writes its command, followed by the files that this lists
	shared func(name string) (*unixfs.Entry, error) // looks in the file set
	failed func(error)                              // is told that one of those has failed
	// extract passes an entry of the file set to create.
	extract func(e fileset.Entry, create shellcmd.CreateFunc) error

	before   *attempt // nil unless the task is a retry
	isScript bool
}

// Task has the inputs of one command. It implements receive.Inputs.
type Task struct {
	locate func() (source, error)

	command  *shellcmd.Command // nil until it is needed
	contents []protocol.CID    // of command.Files; likewise
	before   *attempt          // likewise
}

// NewTask returns the inputs of a command that belongs to no job. The function writes the command and its files.
func NewTask(input func(io.Writer) error) *Task {
	from := source{
		input:  input,
		shared: func(string) (*unixfs.Entry, error) { return nil, nil },
		failed: func(error) {},
	}
	return &Task{locate: func() (source, error) { return from, nil }}
}

// Command returns the task's command.
func (t *Task) Command() (*shellcmd.Command, error) {
	_, err := t.open()
	return t.command, err
}

// Had reports whether the task has found something under a path, which is given as its command would name it.
func (t *Task) Had(name string) (bool, error) {
	from, err := t.open()
	if err != nil {
		return false, err
	}
	e := t.command
	if !path.IsAbs(name) && !strings.HasPrefix(name, shellcmd.HomePrefix) {
		return t.has(from, path.Join(e.WorkDir(), name))
	}

	for _, place := range e.Places {
		rest, isInside := shellcmd.Below(name, place.Path)
		if shellcmd.IsWithin(place.Path, name) || isInside && place.Name == "" {
			return true, nil
		}
		if !isInside {
			continue
		}
		if has, err := t.has(from, path.Join(place.Name, rest)); has || err != nil {
			return has, err
		}
	}
	return false, nil
}

// has reports whether the task's directory started with an entry.
func (t *Task) has(from source, name string) (bool, error) {
	holds := func(f shellcmd.File) bool { return shellcmd.IsWithin(f.Name, name) }
	if shellcmd.IsWithin(t.command.WorkDir(), name) || slices.ContainsFunc(t.command.Files, holds) {
		return true, nil
	}
	inSet, ok := t.command.NameInSet(name)
	if !ok || !shellcmd.Inside(inSet) {
		return false, nil
	}
	entry, err := from.shared(inSet)
	return entry != nil, err
}

// IsProject implements receive.Inputs.
func (t *Task) IsProject() (bool, error) {
	if _, err := t.open(); err != nil {
		return false, err
	}
	places := t.command.Places
	isSlurmOnly := slices.ContainsFunc(places, func(p shellcmd.Place) bool { return p.Own != nil })
	return len(places) > 0 && !isSlurmOnly, nil
}

// HasSamePaths implements receive.Inputs.
func (t *Task) HasSamePaths() bool {
	_, err := t.open()
	return err != nil || len(t.command.Places) > 0
}

// Returns implements receive.Inputs.
func (t *Task) Returns(reported string) bool {
	if _, err := t.open(); err != nil {
		return false
	}
	for i := range t.command.Returns {
		if _, holdsWorkDir := shellcmd.Below(t.command.WorkDir(), t.command.Return(i).Root()); holdsWorkDir {
			continue
		}

		returned := t.command.ReportedAs(i)
		_, namesPart := shellcmd.Below(returned.Root(), reported)
		_, selectsEntry := returned.Match(reported)
		if namesPart || selectsEntry && returned.Glob == "" {
			return true
		}
	}
	return false
}

// Role implements receive.Inputs.
func (t *Task) Role(reported string) receive.Role {
	if _, err := t.open(); err != nil {
		return receive.Unnamed
	}
	e := t.command
	name := e.NameInTask(reported)
	switch {
	case e.IsLog(name), inputName(e, reported) == "":
		return receive.Private
	case e.Named.IsOutput(name), shellcmd.InCheckpoint(name, e.OwnCheckpointDir()):
		return receive.Output
	}

	for i := range e.Returns {
		r := e.Return(i)
		_, holdsWorkDir := shellcmd.Below(e.WorkDir(), r.Root())
		isForAllChanges := r.Glob == shellcmd.Everything && (holdsWorkDir || e.Choice.ExpectsAll())
		if _, selected := r.Match(name); selected && !isForAllChanges {
			return receive.Output
		}
	}
	return receive.Unnamed
}

// Find implements receive.Inputs.
func (t *Task) Find(reported string) (*receive.Original, error) {
	from, err := t.open()
	if err != nil {
		return nil, err
	}
	name := inputName(t.command, reported)
	if name == "" {
		return nil, nil
	}

	if at := slices.IndexFunc(t.command.Files, func(f shellcmd.File) bool { return f.Name == name }); at >= 0 {
		if t.contents == nil {
			if err := from.read(t.readContents); err != nil {
				return nil, err
			}
		}
		return original(fileset.Entry{File: t.command.Files[at], Content: t.contents[at]}, from.extractOwn(at)), nil
	}

	name, inSet := t.command.NameInSet(name)
	if !inSet {
		return nil, nil
	}
	entry, err := from.shared(name)
	if err != nil {
		from.failed(err)
	}
	if entry == nil {
		return nil, err
	}
	return original(fileset.Describe(*entry), from.extract), nil
}

// open reads the command, unless it has done so before.
func (t *Task) open() (source, error) {
	from, err := t.locate()
	if err != nil || t.command != nil {
		return from, err
	}
	return from, from.read(func(e *shellcmd.Command, _ io.Reader) error {
		t.command = e
		return nil
	})
}

func (t *Task) readContents(e *shellcmd.Command, files io.Reader) (err error) {
	contents := make([]protocol.CID, len(e.Files))
	for i, f := range e.Files {
		if contents[i], err = identify(f, files); err != nil {
			return err
		}
	}
	t.contents = contents
	return nil
}

// read passes the task's input to use, which need not read all of it.
func (s source) read(use func(e *shellcmd.Command, files io.Reader) error) error {
	in, out := io.Pipe()
	defer in.Close()
	go func() { _ = out.CloseWithError(s.input(out)) }() // always returns nil

	buffered := bufio.NewReader(in)
	e, err := shellcmd.Read(buffered)
	if err == nil {
		err = use(e, buffered)
	}
	if err != nil {
		s.failed(err)
	}
	return err
}

// inputName returns the name in the task's directory of a reported file. It returns "" if the task of an array
// keeps its files apart, because none was sent from there.
func inputName(e *shellcmd.Command, reported string) string {
	apart := e.TaskDir() + "/"
	name := e.NameInTask(reported)
	if strings.HasPrefix(reported, apart) && e.FromWorkDir(name) != reported {
		return ""
	}
	return name
}

// identify reads the content of f, and returns the CID that it has in a file set.
func identify(f shellcmd.File, content io.Reader) (protocol.CID, error) {
	set := fileset.Builder{Put: dag.Discard}
	return set.Add(context.Background(), f, content)
}

// extractOwn returns the equivalent of s.extract for the file at an index of the command's own.
func (s source) extractOwn(index int) func(fileset.Entry, shellcmd.CreateFunc) error {
	return func(entry fileset.Entry, create shellcmd.CreateFunc) error {
		return s.read(func(e *shellcmd.Command, files io.Reader) error {
			for _, skipped := range e.Files[:index] {
				if _, err := io.CopyN(io.Discard, files, skipped.Size); err != nil {
					return err
				}
			}
			return create.Copy(entry.File, files)
		})
	}
}

func original(e fileset.Entry, extract func(fileset.Entry, shellcmd.CreateFunc) error) *receive.Original {
	o := &receive.Original{Version: e.Version()}
	o.Extract = func(name string, create shellcmd.CreateFunc) error {
		renamed := e
		renamed.Name = name
		return extract(renamed, create)
	}
	if e.IsRegular() {
		o.Equals = func(local string) bool { return hasContent(local, e) }
	}
	return o
}

// hasContent reports whether a local file can be read, and equals an entry.
func hasContent(local string, e fileset.Entry) bool {
	if info, err := os.Stat(local); err != nil || info.Size() != e.Size {
		return false
	}
	file, err := os.Open(local)
	if err != nil {
		return false
	}
	defer file.Close()
	content, err := identify(e.File, file)
	return err == nil && content == e.Content
}
