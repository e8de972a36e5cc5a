package model

import (
	"maps"
	pathname "path"
	"slices"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// start is the directory in which a job's tasks begin.
type start struct {
	files     program.Tree
	conflicts []string // the paths that both the user and a dependency have changed
	// claimed has the paths that the job names, and that the user has from another job than the dependency. Each is a
	// conflict unless it is older than that dependency, and the model does not know when a job has written a file.
	claimed   []string
	traits    map[string]string // by path, why it has its version, where the user and a dependency disagree
	isCertain bool              // false if the manual leaves the content open
}

// start merges what a job is sent with what its dependencies have returned. A side that has changed a path beats one
// that has not, and a conflict fails the job.
func (j *Job) start() start {
	s := start{files: maps.Clone(j.sent), traits: map[string]string{}, isCertain: true}
	sources := map[string]*Job{} // the latest dependency that has returned each path
	for _, dependency := range j.dependencies() {
		if !dependency.outcome.isPredictable() {
			return start{}
		}
		for path := range dependency.outcome.returned {
			sources[path] = dependency
		}
	}

	for path, source := range sources {
		theirs := source.outcome.returned[path]
		isPassedOn := !theirs.isChange && source.After != nil
		if len(theirs.versions) > 1 || isPassedOn || j.hasReplaced(path) {
			return start{}
		}
		s.merge(j, path, source)
	}
	for path := range j.sent {
		if sources[path] == nil && j.isForeign(path, sources) {
			s.files.Write(path, "")
			s.traits[path] = "fetched-from-another"
		}
	}
	return s
}

// isForeign reports whether a sent file has only come from an unrelated job, and lies among the results of the dependencies.
func (j *Job) isForeign(name string, sources map[string]*Job) bool {
	isDependency := func(other *Job) bool { return slices.Contains(j.dependencies(), other) }
	isUnrelated := j.knowledge.isOnlyFetched(name, j.sent[name]) && !j.knowledge.hasFetched(name, j.sent[name], isDependency)
	if !isUnrelated || j.names(name) {
		return false
	}
	for result, source := range sources {
		isWritten := source.outcome.returned[result].isChange && source.outcome.returned[result].versions[0] != ""
		if isWritten && pathname.Dir(result) == pathname.Dir(name) { // all files of a story have one extension
			return true
		}
	}
	return false
}

func (s *start) merge(j *Job, path string, source *Job) {
	ours := j.sent[path]
	returned := source.outcome.returned[path]
	theirs := returned.versions[0]
	knowledge := j.knowledge
	_, wasFetched := knowledge.fetched[source][path]

	switch {
	case ours == "" || ours == theirs: // a file that was not sent was not removed
		s.files.Write(path, theirs)
	case !returned.isChange:
		s.traits[path] = "unchanged-by-dependency"
	case wasFetched && !knowledge.isFetched(path, ours):
		s.traits[path] = "changed-since-fetch"
	default:
		s.files.Write(path, theirs)
		if theirs == "" {
			s.traits[path] = "removed-by-dependency"
		}
		isOutdated := source.outcome.start.files[path] == "" && source.firstAttempt().knowledge.isEdit(ours)
		switch {
		case j.isBase(path, ours), isOutdated:
		case !knowledge.isOnlyFetched(path, ours):
			s.conflicts = append(s.conflicts, path)
		case j.names(path):
			s.claimed = append(s.claimed, path)
		}
	}
}

// isBase reports whether a dependency has started from a version, or has made it.
func (j *Job) isBase(path, version string) bool {
	return slices.ContainsFunc(j.dependencies(), func(d *Job) bool {
		return d.sent[path] == version || slices.Contains(d.outcome.returned[path].versions, version)
	})
}

// dependencies returns the chain of jobs that a job comes after, the earliest first.
func (j *Job) dependencies() []*Job {
	if j.After == nil {
		return nil
	}
	return append(j.After.dependencies(), j.After)
}

// earlierAttempts returns the jobs that a retry continues, the latest first.
func (j *Job) earlierAttempts() (attempts []*Job) {
	for ; j.isRetry(); j = j.Follows {
		attempts = append(attempts, j.Follows)
	}
	return attempts
}

// firstAttempt returns the job with which a chain of retries has begun, or else j.
func (j *Job) firstAttempt() *Job {
	for j.isRetry() {
		j = j.Follows
	}
	return j
}

// hasReplaced reports whether a retry, or one before it, was given a new version of a path.
func (j *Job) hasReplaced(path string) bool {
	return j.isRetry() && (path == j.Op.Value(story.Replace) || j.Follows.hasReplaced(path))
}
