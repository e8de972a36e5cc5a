package model

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Listing is a user's project at one moment.
type Listing struct {
	Files   program.Tree
	Times   map[string]time.Time // when each file was modified
	Backups []string             // the contents of all backups
}

// Fetch is a command that has brought a job's files to its owner's project.
type Fetch struct {
	Before, After Listing
	Messages      string
	Status        int
	Waited        bool // it was the submission itself
}

// unapplied matches the messages about a change that has given way to another version.
var unapplied = regexp.MustCompile(`a different version already exists|did not (apply|replace|bring back)|what is here stays|` +
	`in different ways|changed both here|did not get;`)

// names reports whether a note or a refusal names a path. Other errors, warnings and hints excuse nothing.
func (f Fetch) names(path string) bool {
	for line := range strings.Lines(f.Messages) {
		isNotice := strings.Contains(line, "note: ") || unapplied.MatchString(line)
		if isNotice && mentions(line, path) {
			return true
		}
	}
	return false
}

// IsRefusal reports whether the messages of a fetch say that a change has not arrived. It must then fail.
func IsRefusal(messages string) bool { return unapplied.MatchString(messages) }

// CheckFetch checks how a job's files were merged with the user's, and notes which have arrived.
func (m *Mesh) CheckFetch(j *Job, f Fetch, now time.Time) (failures []Failure) {
	fail := func(rule Rule, trait, format string, args ...any) {
		failures = append(failures, m.Fail(rule, j, now, format, args...).With(trait))
	}
	for _, path := range j.lostEdits(f) {
		fail(LostVersion, "fetch", "%s was %q, which is gone; %s", path, f.Before.Files[path], f.Messages)
	}
	mayBePartial := f.Status != 0 && !m.IsCalm(now, now)
	isRefused := IsRefusal(f.Messages)
	if isRefused && f.Status == 0 {
		fail(WrongStatus, "fetch", "a change has not arrived, but the status is 0: %s", f.Messages)
	}
	mustFitVerdict := !mayBePartial && !isRefused && !f.Waited // the player checks the status of a submission
	if mustFitVerdict && (f.Status == 0) != (j.Verdict() == Succeeded) {
		fail(WrongStatus, "fetch", "it has %s, but its fetch has the status %d: %s", j.Verdict(), f.Status, f.Messages)
	}
	defer j.Owner.Project.noteBrought(f)
	if !j.outcome.isPredictable() {
		return failures
	}
	defer j.Owner.Project.noteFetched(j, f.After.Files)
	if mayBePartial {
		return failures
	}

	for _, path := range pathsOf(f.Before.Files, f.After.Files, j.outcome.end) {
		ours, got := f.Before.Files[path], f.After.Files[path]
		want := j.merge(path, ours)
		why := cmp.Or(j.outcome.start.traits[path], want.why)
		fillsGap := ours == "" && slices.Contains(j.outcome.returned[path].versions, got)
		isExcused := f.names(path) && (got == ours || fillsGap)
		if !slices.Contains(want.versions, got) && !isExcused {
			fail(WrongMerge, why, "%s was %q and is %q, want one of %q; %s", path, ours, got, want.versions, f.Messages)
			continue
		}
		isJoined := got != ours && j.outcome.returned[path].isAppended(got) && strings.HasPrefix(got, ours)
		isDropped := got == ours && !slices.Contains(j.outcome.returned[path].versions, got)
		isSilent := !f.names(path) || isDropped && f.Status == 0
		if want.isConflict && !isJoined && isSilent {
			fail(UnnamedConflict, why, "the user and the job have changed %s; %s", path, f.Messages)
		}
	}
	if edited, newer := j.hiddenEdit(f); edited != "" {
		fail(HiddenEdit, "fetch", "%s arrived with a later time than %s, whose edit it lacks", newer, edited)
	}
	return failures
}

// lostEdits returns the paths whose versions the user wrote, and which are now neither in the project nor backed up.
func (j *Job) lostEdits(f Fetch) (paths []string) {
	kept := slices.AppendSeq(slices.Clone(f.After.Backups), maps.Values(f.After.Files))
	for path, content := range f.Before.Files {
		has := func(version string) bool { return version == content || strings.HasPrefix(version, content+"+") }
		if j.Owner.Project.isEdit(content) && !slices.ContainsFunc(kept, has) {
			paths = append(paths, path)
		}
	}
	return paths
}

// merged is what a path may hold after a fetch.
type merged struct {
	versions   []string
	isConflict bool   // the user must be told
	why        string // a trait
}

// merge decides between the user's version of a path and the job's. A side that has changed the path beats one that
// has not, and a conflict goes to the user.
func (j *Job) merge(path, ours string) merged {
	sent := j.sent[path]
	returned := j.outcome.returned[path]
	theirs := returned.versions
	either := append([]string{ours}, theirs...)
	fetched := j.Owner.Project.fetched
	_, wasFetched := fetched[j][path]
	isFromEarlier := slices.ContainsFunc(j.earlierAttempts(), func(attempt *Job) bool {
		earlier, has := fetched[attempt][path]
		return has && ours == earlier
	})
	supersedesEarlier := j.Verdict() == Succeeded && j.selects(path) && !j.Op.Has(story.Array)
	theirsIsChange := returned.isChange || len(theirs) > 0 && theirs[0] != sent
	replacesFetched := theirsIsChange && !slices.Contains(theirs, "") && j.Owner.Project.isOnlyFetched(path, ours)
	extendsKept := returned.kept == "" || strings.HasPrefix(ours, returned.kept+"+")
	hasOthersAdditions := ours != returned.kept && ours != "" && extendsKept
	isSharedLog := len(returned.additions) > 0 && !strings.HasPrefix(path, "task-")
	isJoinable := isSharedLog && hasOthersAdditions && !returned.isAppended(ours)

	isFirstFetch := !wasFetched && !isFromEarlier
	switch {
	case isJoinable && isFirstFetch && ours != sent:
		return merged{versions: returned.after(ours), why: "appended-by-both"}
	case wasFetched && ours == "": // a missing output is written again
		return merged{versions: either, why: "fetched-again"}
	case fetched[j] != nil && ours == "" && j.rewrites(path): // it is an output too, although it has not changed
		return merged{versions: []string{"", sent}, why: "fetched-again"}
	case wasFetched && ours == sent: // the user has put it back, to undo the fetch or to repeat it
		return merged{versions: either, why: "put-back"}
	case wasFetched && slices.Contains(theirs, ours):
		return merged{versions: theirs, why: "fetched-again"}
	case replacesFetched:
		return merged{versions: theirs, why: "only-fetched"}
	case wasFetched:
		return merged{versions: []string{ours}, why: "changed-since-fetch"}
	case isFromEarlier && len(theirs) > 0:
		return merged{versions: theirs, why: "from-failed-run"}
	case isFromEarlier && supersedesEarlier:
		return merged{versions: []string{j.outcome.end[path]}, why: "left-by-failed-run"}
	case isFromEarlier:
		return merged{versions: []string{ours, j.outcome.end[path]}, why: "from-failed-run"}
	case ours == "" && sent != "" && !j.inheritsFetchedRemoval(path):
		return merged{versions: []string{""}, why: "deleted-by-user"}
	case !theirsIsChange:
		return merged{versions: []string{ours}, why: "unchanged-by-job"}
	case ours == sent || slices.Contains(theirs, ours):
		return merged{versions: theirs, why: "unchanged-by-user"}
	case ours == j.outcome.start.files[path] || slices.Equal(theirs, []string{""}) && sent == "":
		return merged{versions: either, why: "from-dependency"}
	case sent == "": // it is replaced with a backup, or refused
		return merged{versions: either, isConflict: true, why: "never-sent"}
	}
	return merged{versions: []string{ours}, isConflict: true, why: "changed-by-both"}
}

// rewrites reports whether the job has written a selected file, and left it with the content that was sent.
func (j *Job) rewrites(path string) bool {
	writes := func(step program.Step) bool { return step.Writes() && step.Arg == path }
	return j.selects(path) && j.outcome.end[path] == j.sent[path] && slices.ContainsFunc(j.Script.Steps, writes)
}

// inheritsFetchedRemoval reports whether a dependency has removed a path, both for the job and in its owner's project.
func (j *Job) inheritsFetchedRemoval(path string) bool {
	for _, files := range j.Owner.Project.fetched {
		if version, wasFetched := files[path]; wasFetched && version == "" {
			return j.outcome.start.files[path] == ""
		}
	}
	return false
}

// hiddenEdit returns an input that the user has edited since it was sent, and a file that has arrived and looks newer.
// A program such as make would take that file to be up to date.
func (j *Job) hiddenEdit(f Fetch) (edited, newer string) {
	for _, input := range pathsOf(j.sent) {
		content := f.After.Files[input]
		isLaterEdit := j.Owner.Project.isEdit(content) && !j.knowledge.isEdit(content)
		if !isLaterEdit || f.names(input) {
			continue
		}
		for _, path := range pathsOf(f.After.Files) {
			hasArrived := f.After.Files[path] != f.Before.Files[path]
			if hasArrived && f.After.Times[path].After(f.After.Times[input]) {
				return input, path
			}
		}
	}
	return "", ""
}
