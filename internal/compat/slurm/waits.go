package slurm

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/protocol"
)

// Dependency is a job that a script waits for.
type Dependency struct {
	Job       string // its name or ID
	Condition protocol.Condition
}

// conditions maps the types of dependencies that are supported.
var conditions = map[string]protocol.Condition{
	"afterok": protocol.AfterSuccess, "afterany": protocol.AfterAny, "afternotok": protocol.AfterFailure,
}

var slurmID = regexp.MustCompile(`^\d+(_\d+)?$`)

// setBegin handles a start time.
func (r *request) setBegin(text string) error {
	r.begin = ""
	if _, err := starttime.Begin(text, time.Local, time.Now()); err != nil || text == "now" {
		return err
	}
	r.begin = text
	return nil
}

// setDependencies handles a list of TYPE:JOB[:JOB...], in which a job has the name or the ID that it has here.
func (r *request) setDependencies(list string) (err error) {
	r.after = nil
	if list == "" {
		return nil
	}
	if strings.Contains(list, "?") {
		return errors.New("a job cannot wait for just one of several others, so this one waits for none")
	}
	for item := range strings.SplitSeq(list, ",") {
		kind, jobs, _ := strings.Cut(item, ":")
		condition, problem := r.conditionOf(kind)
		if problem != nil {
			err = problem
		}
		if condition == "" {
			continue
		}
		for job := range strings.SplitSeq(jobs, ":") {
			if slurmID.MatchString(job) || strings.HasPrefix(job, "$") {
				err = fmt.Errorf("%s is not a job of this mesh; give the name or the ID of one", job)
			} else {
				r.after = append(r.after, Dependency{job, condition})
			}
		}
	}
	return err
}

// conditionOf returns the nearest condition to a type of dependency, or "", and how it differs.
func (r *request) conditionOf(kind string) (protocol.Condition, error) {
	switch {
	case kind == "aftercorr":
		return protocol.AfterSuccess, nil
	case kind == "after":
		return protocol.AfterSuccess, errors.New("the job starts only if the others succeed")
	case conditions[kind] == "":
		return "", fmt.Errorf("the job does not wait for %s; only afterok, afterany and afternotok are supported", kind)
	}
	return conditions[kind], nil
}

// checkDependencyTypes fails unless all dependencies of a list can be honored exactly.
func (r *request) checkDependencyTypes(list string) error {
	for item := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' }) {
		kind, _, hasJobs := strings.Cut(item, ":")
		if conditions[kind] == "" || !hasJobs || strings.Contains(item, "?") {
			return errors.New("only afterok, afterany and afternotok are supported, as TYPE:JOB[:JOB...], and all of them must hold")
		}
	}
	return nil
}
