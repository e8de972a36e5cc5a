package jobname

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
)

// owners says whose job a bare name may mean, if the caller has no job of that name.
type owners int

const (
	anyMember     owners = iota
	soleMember           // only if no third member uses the name
	trustedMember        // see search.trusts
	noMember
)

// rule is how a use treats a bare name.
type rule struct {
	owners owners
	// isFinal means that a wrong choice cannot be undone, so every live node must have listed its jobs.
	isFinal bool
	// exposesCaller means that the job gets the caller's traffic, or can run code in the caller's process. Its
	// entry in the list is then checked against its manifest, and no short prefix of an ID can match by chance.
	exposesCaller bool
}

// rules has a row for each use. Under all of them, the name of one of the caller's jobs never means another's job.
var rules = map[api.JobUse]rule{
	api.UseRead:   {owners: anyMember},
	api.UseDepend: {owners: soleMember},
	api.UseEnd:    {owners: soleMember, isFinal: true},
	api.UseLoad:   {owners: trustedMember, exposesCaller: true},
	api.UseEnter:  {owners: noMember, exposesCaller: true},
}

// IsOthersByBareName reports whether text has led the owner self to another's job without naming that member.
func IsOthersByBareName(found api.ResolvedJob, text string, self api.Owner) bool {
	return found.Name == text && !found.Explicit && !self.Same(found.Owner())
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

func (s search) othersName() (api.ResolvedJob, error) {
	jobs := s.othersJobs()
	others := s.submitters(jobs)
	switch {
	case len(jobs) == 0:
		return api.ResolvedJob{}, nil
	case s.owners == noMember:
		return fail(api.ErrUnknownJob, "you have no job named %q; "+
			"for that of another member, use its ID, or %s outside OpenSSH", s.text, shellword.Quote("MEMBER/"+s.text))
	case s.owners == soleMember && len(others) > 1:
		return fail(api.ErrInput, "%d other members have a job named %q; name one as MEMBER/NAME: %s",
			len(others), s.text, s.spellings(others, s.text))
	case s.isFinal && s.Partial:
		return fail(api.ErrInput, "some nodes did not list all their jobs, and may have one of yours named %q; "+
			"for the other member's job, use %s", s.text, s.spellings(others, s.text))
	case s.owners == trustedMember:
		jobs = s.trustedFirst(jobs)
	}

	found, err := s.pick(jobs, s.named)
	found.Ambiguous = len(others) > 1 || s.Partial // as for api.UseEnd above
	if s.isFinal {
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
