package model

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// stateFile stands for $MESHNODE_CHECKPOINT in a local run. It is never returned.
const stateFile = ".state"

// state is a moment of a task's local run.
type state struct {
	step   int // the last one that is done
	files  program.Tree
	output string
	exited bool // with a failure
}

// runLocally runs one task of a job from a state. It returns that state, and each later one.
func (j *Job) runLocally(index string, from state) []state {
	variables := map[string]string{}
	maps.Copy(variables, j.variables)
	if j.Kind() != story.Each {
		variables[program.CheckpointVariable] = stateFile
	}

	var output strings.Builder
	output.WriteString(from.output)
	files := maps.Clone(from.files)
	states := []state{from}
	status := j.Script.Run(program.Process{
		Files: files, Index: index, Stdout: &output, Stderr: io.Discard,
		Getenv: func(name string) string { return variables[name] },
		Sleep:  func(time.Duration) bool { return true },
		AfterStep: func(step int) {
			states = append(states, state{step: step, files: maps.Clone(files), output: output.String()})
		},
	})
	return append(states, state{step: len(j.Script.Steps), files: files, output: output.String(), exited: status != 0})
}

// origins returns the states from which a task may begin. There are several if a retry resumes from a checkpoint, and
// it is open which one was the last to be saved.
func (j *Job) origins(index string, files program.Tree) []state {
	fresh := state{files: files}
	if !j.isRetry() {
		return []state{fresh}
	}
	changed := j.changedInputs()
	hasNewFiles := j.Op.Has(story.Fixed) || j.Op.Has(story.Replace) || len(changed) > 0
	if j.StartsOver || hasNewFiles && !j.Op.Has(story.Resume) {
		return []state{fresh}
	}
	if replaced := j.Op.Value(story.Replace); replaced != "" {
		changed = append(changed, replaced)
	}

	earlier := j.Follows
	var origins []state
	for _, from := range earlier.origins(index, earlier.outcome.start.files) {
		saved := earlier.checkpoints(index, from)
		for _, s := range saved {
			for _, path := range changed {
				s.files.Write(path, j.sent[path])
			}
		}
		if from.step == 0 {
			saved = slices.Insert(saved, 0, fresh)
		}
		if earlier.outcome.verdict == Failed && earlier.outcome.wasCalm {
			saved = saved[len(saved)-1:]
		}
		origins = append(origins, saved...)
	}
	return origins
}

// checkpoints returns the states that a task saves, beginning with the one from which it has resumed.
func (j *Job) checkpoints(index string, from state) (saved []state) {
	from.files = maps.Clone(from.files)
	states := j.runLocally(index, from)
	for _, s := range states[:len(states)-1] {
		if s.step > 0 && j.isCheckpoint(s.step) {
			saved = append(saved, s)
		}
	}
	return saved
}

func (j *Job) isCheckpoint(step int) bool {
	return j.Kind() != story.Each && j.Script.Steps[step-1].Verb == program.Checkpoint
}

// selects reports whether a job returns a path if it changes.
func (j *Job) selects(path string) bool {
	switch named := j.Op.Value(story.Return); {
	case path == stateFile:
		return false
	case j.Script.OwnCheckpoint && path == j.Script.CheckpointFile():
		return true
	default:
		return named == "" || named == "." || named == path
	}
}

// namedReturn returns the file without which a task fails, or "".
func (j *Job) namedReturn() string {
	if named := j.Op.Value(story.Return); named != "." {
		return named
	}
	return ""
}

// taskDir returns the prefix under which a task's files arrive.
func (j *Job) taskDir(index string) string {
	isArray := j.Kind() == story.Script && j.Op.Has(story.Array)
	hasSharedCheckpoint := j.Script.OwnCheckpoint && !j.IsProject()
	if isArray && (j.Op.Has(story.Return) || hasSharedCheckpoint) {
		return "task-" + index + "/"
	}
	return ""
}

// returnedFile is what the tasks of a job return under one path.
type returnedFile struct {
	versions []string // any of them may win; "" is a removal
	isChange bool     // false for an input that --return names
	collides bool     // the tasks have changed it in different ways, so every fetch fails

	// If the tasks have only appended, additions has their parts, which follow kept in any order.
	kept      string
	additions []string
}

// after returns what a text may become through the additions.
func (f returnedFile) after(text string) (all []string) {
	if len(f.additions) == 0 {
		return []string{text}
	}
	for i, addition := range f.additions {
		rest := returnedFile{additions: slices.Delete(slices.Clone(f.additions), i, i+1)}
		all = append(all, rest.after(text+addition)...)
	}
	return all
}

// isAppended reports whether a text ends with the additions.
func (f returnedFile) isAppended(text string) bool {
	hasSuffix := func(added string) bool { return strings.HasSuffix(text, added) }
	return len(f.additions) > 0 && slices.ContainsFunc(f.after(""), hasSuffix)
}

// prediction is one way in which a job may end.
type prediction struct {
	output   string
	end      program.Tree // the directory of the last task
	returned map[string]returnedFile
	fails    bool
}

// predict returns the result of a job whose tasks end in the given states, in the order of their indexes.
func (j *Job) predict(start program.Tree, ends []state) prediction {
	p := prediction{returned: map[string]returnedFile{}}
	for i, index := range j.Indexes() {
		end := ends[i]
		named := j.namedReturn()
		p.output += strings.Repeat(end.output, j.ranks())
		p.end = end.files
		lacksNamed := named != "" && end.files[named] == ""
		if end.exited || lacksNamed {
			p.fails = true
		}

		for _, path := range pathsOf(start, end.files) {
			version := end.files[path]
			isChange := version != start[path]
			isRemovalLost := version == "" && (path == named || j.taskDir(index) != "")
			isWanted := j.selects(path) && (isChange || path == named)
			if isWanted && !isRemovalLost {
				p.add(j.taskDir(index)+path, start[path], version, j.addition(path, start[path], version))
			}
		}
	}
	return p
}

// addition returns what a task has added to a file, if it has only appended.
func (j *Job) addition(path, before, after string) string {
	added, extends := strings.CutPrefix(after, before)
	mayHaveHeader := before == "" && (j.does(program.Write, path) || j.readsBeforeAppending(path))
	if !extends || mayHaveHeader || !strings.HasPrefix(added, "+") {
		return ""
	}
	return added
}

// readsBeforeAppending reports whether the job's script can tell that it starts a new file.
func (j *Job) readsBeforeAppending(path string) bool {
	read := slices.Index(j.Script.Steps, program.Step{Verb: program.Read, Arg: path})
	return read >= 0 && read < slices.Index(j.Script.Steps, program.Step{Verb: program.Append, Arg: path})
}

// add merges a task's version of a file with those of the earlier tasks.
func (p *prediction) add(path, before, version, addition string) {
	file, isRepeated := p.returned[path]
	switch {
	case addition != "" && (!isRepeated || len(file.additions) > 0):
		file.kept = before
		file.additions = append(file.additions, addition)
		file.versions = file.after(before)
	case !slices.Contains(file.versions, version):
		file.versions = append(file.versions, version)
		file.collides = isRepeated
	}
	file.isChange = version != before
	p.returned[path] = file
}

// collides reports whether the tasks have changed any file in different ways.
func (p *prediction) collides() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.returned)), func(f returnedFile) bool { return f.collides })
}

// pathsOf returns the paths of some trees, sorted.
func pathsOf(trees ...program.Tree) (paths []string) {
	for _, tree := range trees {
		paths = slices.AppendSeq(paths, maps.Keys(tree))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
