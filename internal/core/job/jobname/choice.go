package jobname

import (
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// HasVersions reports whether a job is a service or a schedule. Those run until they are canceled, and are
// changed by submitting another version under the same name.
func HasVersions(st api.JobStatus) bool { return st.Kind().Traits().Standing }

// byID returns the only job whose ID matches the text.
func (s search) byID(matches []api.JobStatus) (api.ResolvedJob, error) {
	if len(matches) == 0 {
		return api.ResolvedJob{}, nil
	}
	st := matches[0]
	if len(matches) > 1 {
		return fail(api.ErrInput, "%q matches %s jobs; the newest is %s", s.text, countOf(matches), st.Job)
	}

	// The end of an ID is not explicit, because a member can search for an ID that ends in a likely name.
	explicit := strings.HasPrefix(st.Job.String(), s.text)
	found := api.ResolvedJob{Job: st.Job, Name: st.Name, Submitter: st.Submitter, Explicit: explicit}
	if s.use == api.UseLoad {
		m, err := s.Manifest(st)
		if err != nil {
			return api.ResolvedJob{}, err
		}
		found.Name = m.Name
		found.Submitter = m.Submitter
	}
	return found, nil
}

// versionsOf returns the jobs of a member's owner among some of one name. If all its nodes were removed, it returns
// instead the newest open service with which an admin has taken that name over, or else the newest ended one unless the
// owner's own goes on.
func (s search) versionsOf(member peer.ID, namesakes []api.JobStatus) ([]api.JobStatus, error) {
	own := s.ownedLike(member, namesakes)
	isCurrent := func(m api.Admission) bool { return m.Removed == nil && s.same(m.ID, member) }
	isListed := slices.ContainsFunc(s.Members, func(m api.Admission) bool { return m.ID == member })
	isRemoved := isListed && !slices.ContainsFunc(s.Members, isCurrent)
	canVerify := s.Manifest != nil && s.Roles != nil
	if !isRemoved || !canVerify || s.use == api.UseLoad {
		return own, nil
	}

	hasEnded := func(st api.JobStatus) bool { return st.State.Ended() }
	isOpen := func(st api.JobStatus) bool { return !st.State.Ended() }
	isMembers := func(id peer.ID) bool { return s.same(id, member) }
	candidates := filter(namesakes, isOpen)
	if !slices.ContainsFunc(own, isOpen) {
		candidates = append(candidates, filter(namesakes, hasEnded)...)
	}
	for _, st := range candidates {
		if st.Service == nil || !slices.Contains(s.Roles(st.Submitter), protocol.RoleAdmin) {
			continue
		}
		switch m, err := s.Manifest(st); {
		case err != nil && hasEnded(st): // it cannot be the version that serves
		case err != nil:
			return nil, err
		case m.Submitter == st.Submitter && m.Name == st.Name && slices.ContainsFunc(m.Service.FormerOwners, isMembers):
			return []api.JobStatus{st}, nil
		}
	}
	return own, nil
}

// pick returns the preferred one of the usable candidates. They are some of the namesakes, which its note counts.
func (s search) pick(candidates, namesakes []api.JobStatus) (api.ResolvedJob, error) {
	candidates = slices.Clone(candidates)
	for len(candidates) > 0 {
		at := s.preferred(candidates)
		st := candidates[at]
		usable, err := s.isUsable(st)
		if err != nil {
			return api.ResolvedJob{}, err
		}
		if usable {
			return s.choose(st, namesakes)
		}
		candidates = slices.Delete(candidates, at, at+1)
	}
	return api.ResolvedJob{}, nil
}

// choose returns a job, unless the view may lack a newer one of its name. A service that still serves may be entered
// even then, since an update would have ended it.
func (s search) choose(st api.JobStatus, namesakes []api.JobStatus) (api.ResolvedJob, error) {
	isServing := s.use == api.UseEnter && HasVersions(st) && !st.State.Ended()
	if err := jobquery.CheckNewer(s.JobList, st); err != nil && !isServing {
		return api.ResolvedJob{}, fmt.Errorf("%q may mean a newer job than %s, whose ID you can use: %w", s.text, st.Job, err)
	}
	return api.ResolvedJob{Job: st.Job, Name: st.Name, Submitter: st.Submitter, Note: s.note(st, namesakes)}, nil
}

// preferred returns the index of the newest job. For a service, a schedule or a job to enter, it prefers
// one of the same owner that has not ended. A repeated cancel thus never moves on to another member.
func (s search) preferred(jobs []api.JobStatus) int {
	newest := jobs[0]
	for i, st := range jobs {
		if !s.same(st.Submitter, newest.Submitter) || st.State.Ended() {
			continue
		}
		isVersion := HasVersions(newest) && HasVersions(st)
		if isVersion || s.use == api.UseEnter {
			return i
		}
	}
	return 0
}

// isUsable checks an entry of the list against the job's manifest, if the job will expose the caller. The
// other uses must also work for a job whose manifest is out of reach.
func (s search) isUsable(st api.JobStatus) (bool, error) {
	if !s.exposesCaller {
		return true, nil
	}
	m, err := s.Manifest(st)
	if err != nil {
		return false, err
	}
	if s.use == api.UseLoad && !m.Record.Defined() {
		return false, nil
	}
	return m.Submitter == st.Submitter && m.Name == st.Name, nil
}

// note says which of several jobs was chosen.
func (s search) note(chosen api.JobStatus, namesakes []api.JobStatus) string {
	switch {
	case len(namesakes) == 1:
		return ""
	case s.use == api.UseEnter: // every connection resolves the name, and must not wait for the names of members
		return ""
	case s.use == api.UseLoad && len(s.submitters(namesakes)) == 1: // all actions of a Spark program have one name
		return ""
	}

	at := slices.IndexFunc(namesakes, func(st api.JobStatus) bool { return st.Job == chosen.Job })
	newer := namesakes[:at]
	rivals := filter(newer, func(st api.JobStatus) bool { return !s.same(st.Submitter, chosen.Submitter) })
	which := "the newest"
	if len(rivals) > 0 && s.same(chosen.Submitter, s.Self) {
		which = "your newest"
	}
	switch {
	case s.use == api.UseLoad && len(newer) > 0:
		which += " that can be loaded"
	case len(newer) > len(rivals):
		which += " that has not ended"
	}

	note := fmt.Sprintf("%s jobs are named %q; using %s, %s", countOf(namesakes), chosen.Name, which, chosen.Job)
	if !s.same(chosen.Submitter, s.Self) {
		note += ", which " + s.label(chosen.Submitter) + " submitted"
	}
	if len(rivals) > 0 {
		note += fmt.Sprintf("; %q is newer", s.label(rivals[0].Submitter)+"/"+chosen.Name)
	}
	return note
}

// countOf words the number of some jobs, of which Filter may have left out the older ones.
func countOf(jobs []api.JobStatus) string {
	if len(jobs) >= maxNamesakes {
		return fmt.Sprintf("at least %d", len(jobs))
	}
	return fmt.Sprint(len(jobs))
}

func filter(jobs []api.JobStatus, keep func(api.JobStatus) bool) (kept []api.JobStatus) {
	for _, st := range jobs {
		if keep(st) {
			kept = append(kept, st)
		}
	}
	return kept
}

func withName(jobs []api.JobStatus, name string) []api.JobStatus {
	return filter(jobs, func(st api.JobStatus) bool { return name != "" && st.Name == name })
}
