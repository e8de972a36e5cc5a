package jobname

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
)

// owners says whose job a bare name may mean, if the caller has no job of that name.
type owners int

const (
	soleMember    owners = iota // only if no third member uses the name
	trustedMember               // the same among the members that search.trusts
	noMember
)

// rule is how a use treats a bare name.
type rule struct {
	owners owners
	// exposesCaller means that the job gets the caller's traffic, or can run code in the caller's process. Its
	// entry in the list is then checked against its manifest, and no short prefix of an ID can match by chance.
	exposesCaller bool
}

// rules has a row for each use. Under all of them, the name of one of the caller's jobs never means another's job.
var rules = map[api.JobUse]rule{
	api.UseRead:   {owners: soleMember},
	api.UseDepend: {owners: noMember},
	api.UseEnd:    {owners: noMember},
	api.UseLoad:   {owners: trustedMember, exposesCaller: true},
	api.UseEnter:  {owners: noMember, exposesCaller: true},
}

func (s search) ownName() (api.ResolvedJob, error) {
	return s.pick(s.ownedLike(s.Self, s.named), s.named)
}

// ownRemovedName fails if the caller has removed its job of that name. A repeated command would otherwise go on
// to another member's job.
func (s search) ownRemovedName() (api.ResolvedJob, error) {
	wasMeant := func(st api.JobStatus) bool {
		usable, err := s.isUsable(st)
		return usable || err != nil
	}
	if !slices.ContainsFunc(s.ownedLike(s.Self, withName(s.Removed, s.text)), wasMeant) {
		return api.ResolvedJob{}, nil
	}
	others := s.submitters(s.othersJobs())
	if len(others) == 0 {
		return fail(api.ErrUnknownJob, "your job named %q was removed", s.text)
	}
	return fail(api.ErrUnknownJob, "your job named %q was removed; for another member's job, use %s",
		s.text, s.spellings(others, s.text))
}

func (s search) othersJobs() []api.JobStatus {
	return filter(s.named, func(st api.JobStatus) bool { return !s.same(st.Submitter, s.Self) })
}

// othersName reads the text as the name of another member's job, which lets a second machine follow the jobs of one
// that has failed.
func (s search) othersName() (api.ResolvedJob, error) {
	jobs := s.othersJobs()
	if s.owners == trustedMember {
		jobs = s.preferTrusted(jobs)
	}
	others := s.submitters(jobs)
	switch {
	case len(jobs) == 0:
		return api.ResolvedJob{}, nil
	case s.use == api.UseEnter: // a connection must not wait for the names of members
		return fail(api.ErrUnknownJob, "you have no job named %q; "+
			"for that of another member, use its ID, or %s outside OpenSSH", s.text, shellword.Quote("MEMBER/"+s.text))
	case s.owners == noMember:
		return fail(api.ErrUnknownJob, "you have no job named %q; for another member's job, use %s",
			s.text, s.spellings(others, s.text))
	case len(others) > 1:
		return fail(api.ErrInput, "%d other members have a job named %q; name one as MEMBER/NAME: %s",
			len(others), s.text, s.spellings(others, s.text))
	}
	if err := jobquery.CheckWhole(s.JobList); err != nil {
		return api.ResolvedJob{}, fmt.Errorf("%q may mean a job of yours; for the other member's, use %s: %w",
			s.text, s.spellings(others, s.text), err)
	}

	found, err := s.pick(jobs, s.named)
	if found.Job.Defined() {
		found.Ambiguous = true
		found.Note = fmt.Sprintf("you have no job named %q; using %s, which %s submitted", s.text, found.Job, s.label(found.Submitter))
	}
	return found, err
}

func (s search) checkTrust(found api.ResolvedJob) (api.ResolvedJob, error) {
	if s.owners != trustedMember {
		return found, nil
	}
	found.Trusted = s.trusts(found.Submitter)
	if found.Trusted || found.Explicit {
		return found, nil
	}
	return fail(api.ErrNoAccess, "%q is a job of %s, and loading it would let that member run code in this program; "+
		"if you trust it, use MEMBER/NAME or the ID %s", s.text, s.label(found.Submitter), found.Job)
}
