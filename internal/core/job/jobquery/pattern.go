package jobquery

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// Pattern matches whole names of jobs, as a shell's case does: with *, ?, [a-z], [!a-z], and \ to escape those.
type Pattern struct {
	glob    string // for path.Match
	literal string // the only name that matches, or "" if there are wildcards
}

// slash stands for "/", which path.Match treats specially. The name of a job is often a command with paths.
const slash = "\x00"

var toGlob = strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, "[!", "[^", "/", slash)

// ParsePattern checks a pattern.
func ParsePattern(text string) (Pattern, error) {
	if text == "" {
		return Pattern{}, errors.New("the pattern must not be empty")
	}
	p := Pattern{glob: toGlob.Replace(text)}
	if !strings.ContainsAny(text, `*?[\`) {
		p.literal = text
	}
	_, err := path.Match(p.glob, "")
	return p, err
}

// Matches reports whether a name matches.
func (p Pattern) Matches(name string) bool {
	matches, _ := path.Match(p.glob, strings.ReplaceAll(name, "/", slash)) // ParsePattern has checked it
	return matches
}

// Source lists jobs; see localapi.Client.
type Source interface {
	FindJobs(ctx context.Context, query api.JobQuery) (api.JobList, error)
}

// Find returns the jobs of a query whose names match. Nodes know only exact names, so it asks for all jobs, and applies
// the query's limit afterwards.
func (p Pattern) Find(ctx context.Context, from Source, query api.JobQuery) (api.JobList, error) {
	limit := Query{Limit: query.Limit, AllOpen: query.AllOpen}
	query.Name = p.literal
	query.Limit = 0
	query.SkipBacklog = false
	list, err := from.FindJobs(ctx, query)
	if err != nil {
		return list, err
	}

	list.Jobs = slices.DeleteFunc(list.Jobs, func(st api.JobStatus) bool { return !p.Matches(st.Name) })
	limit.Apply(&list)
	return list, nil
}
