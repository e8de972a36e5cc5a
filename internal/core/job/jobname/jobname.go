// Package jobname decides which job a user means by a name, by MEMBER/NAME or by an ID. Any member can
// submit a job under any name, so the rule ranks the readings of a text by how hard they are to take over.
// The table rules says when a bare name may mean another member's job. docs/reference/job-names.md states it for users.
//
// The package keeps no state, and does no I/O of its own. It is safe for concurrent use.
package jobname

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

const minPartialID = protocol.MinPartialID

// maxNamesakes is how many ended jobs of one name a node lists for each submitter. Only the newest can be chosen,
// and the others are counted for a note. For api.UseLoad, older ones may be chosen, so maxLoadable applies.
const (
	maxNamesakes = 50
	maxLoadable  = 500
)

// idAlphabet has the characters of a job's ID.
const idAlphabet = "abcdefghijklmnopqrstuvwxyz234567"

// Filter selects the jobs that a View needs to resolve a text.
func Filter(text string, use api.JobUse) protocol.JobFilter {
	f := protocol.JobFilter{Names: []string{text}, PerName: maxNamesakes}
	if use == api.UseLoad {
		f.PerName = maxLoadable
	}
	if _, name, hasSlash := strings.Cut(text, "/"); hasSlash {
		f.Names = append(f.Names, name)
	}
	if part := idPart(text); strings.Trim(part, idAlphabet) == "" {
		f.IDPart = part
	}
	return f
}

// idPart removes the ellipsis with which the end of an ID is shown.
func idPart(text string) string { return strings.TrimLeft(text, ".…") }

// View is what a node knows of the mesh. Its functions may be slow, so Resolve calls them only if it must.
type View struct {
	// JobList has at least the jobs that Filter selects, and says what it may lack.
	api.JobList
	Self    peer.ID
	Removed []api.JobStatus // the removed jobs that Filter selects, which nodes list until they would have expired
	Members []api.Admission // they also say which person owns a node
	// Peers returns the members whose names are known, online or not.
	Peers func() []api.Peer
	// Roles returns a member's current roles. It may be nil except with api.UseLoad.
	Roles func(peer.ID) []string
	// Manifest returns a job's verified manifest, since any node can forge an entry of Jobs. It may be nil
	// except with api.UseLoad and api.UseEnter. Without it and Roles, no name follows an admin's takeover.
	Manifest func(api.JobStatus) (*protocol.Manifest, error)
}

// search is one call of Resolve. Its methods return the zero job if their reading of the text matches none.
type search struct {
	View
	rule
	text    string
	use     api.JobUse
	persons map[peer.ID]string // from Members
	named   []api.JobStatus    // all members' jobs whose name is the whole text
}

// Resolve returns the job that text means. It fails with api.ErrUnknownJob, with api.ErrInput if the text is
// ambiguous, with api.ErrNoAccess if api.UseLoad finds only jobs of members that are not trusted, and with
// api.ErrUnreachable if the text may mean a job that the view lacks.
func Resolve(v View, text string, use api.JobUse) (api.ResolvedJob, error) {
	r, isKnown := rules[use]
	if !isKnown {
		return fail(api.ErrInput, "the use of a job must be depend, end, load, enter or empty, not %q", use)
	}
	if text == "" {
		return fail(api.ErrInput, "the job's name must not be empty")
	}
	v.Peers = sync.OnceValue(v.Peers)
	s := search{View: v, rule: r, text: text, use: use, named: withName(v.Jobs, text), persons: map[peer.ID]string{}}
	for _, m := range v.Members {
		s.persons[m.ID] = m.Person
	}

	found, err := s.firstReading()
	if errors.Is(err, api.ErrUnknownJob) && !s.MissingBefore.IsZero() {
		return api.ResolvedJob{}, fmt.Errorf("cannot find the job %q: %w", text, jobquery.CheckWhole(s.JobList))
	}
	return found, err
}

func (s search) firstReading() (api.ResolvedJob, error) {
	readings := []func() (api.ResolvedJob, error){
		s.wholeID, s.ownName, s.ownRemovedName, s.qualifiedName, s.partialID, s.othersName, s.shortPrefix,
	}
	for _, read := range readings {
		found, err := read()
		if err != nil {
			return api.ResolvedJob{}, err
		}
		if found.Job.Defined() {
			found.Person = s.persons[found.Submitter]
			return s.checkTrust(found)
		}
	}
	return s.notFound()
}

func (s search) wholeID() (api.ResolvedJob, error) {
	job, err := protocol.ParseCID(s.text)
	if err != nil {
		return api.ResolvedJob{}, nil
	}
	st := api.JobStatus{Job: job}
	if at := slices.IndexFunc(s.Jobs, func(st api.JobStatus) bool { return st.Job == job }); at >= 0 {
		st = s.Jobs[at]
	}
	return s.byID([]api.JobStatus{st})
}

// qualifiedName reads the text as MEMBER/NAME. If there is such a member, no other member's job can match.
func (s search) qualifiedName() (api.ResolvedJob, error) {
	member, name, hasSlash := strings.Cut(s.text, "/")
	if !hasSlash || member == "" {
		return api.ResolvedJob{}, nil
	}
	namesakes := withName(s.Jobs, name)
	ids := s.membersCalled(member, namesakes)
	if len(ids) == 0 {
		return s.refuseUnnamedMember(member, namesakes)
	}
	if len(ids) > 1 {
		return fail(api.ErrInput, "%d members are named %q; use %s", len(ids), member, s.spellings(ids, name))
	}

	jobs, err := s.versionsOf(ids[0], namesakes)
	if err != nil {
		return api.ResolvedJob{}, err
	}
	if len(jobs) == 0 { // the member may start the names of its jobs with its own
		jobs = s.ownedLike(ids[0], s.named)
	}
	found, err := s.pick(jobs, jobs)
	if err != nil {
		return found, err
	}

	rivals := slices.DeleteFunc(s.submitters(s.named), func(id peer.ID) bool { return s.same(id, ids[0]) })
	switch {
	case found.Job.Defined():
		// Members choose their own names, so this one may have named itself after the start of a rival's job.
		found.Explicit = len(rivals) == 0 || member == ids[0].String()
		return found, nil
	case len(jobs) > 0 && s.use == api.UseLoad:
		return s.notLoadable()
	case len(rivals) > 0:
		return fail(api.ErrUnknownJob, "%s has no job named %q; for another member's job, use %s",
			member, name, s.spellings(rivals, s.text))
	}
	return fail(api.ErrUnknownJob, "%s has no job named %q", member, name)
}

// refuseUnnamedMember fails if the caller may mean a submitter whose name this node does not know.
func (s search) refuseUnnamedMember(member string, namesakes []api.JobStatus) (api.ResolvedJob, error) {
	for _, id := range s.submitters(namesakes) {
		if s.nameOf(id) == "" && s.persons[id] == "" {
			return fail(api.ErrUnknownJob, "no known member is named %q, but it may be offline; use the job's ID, or %q",
				member, id.String()+"/"+namesakes[0].Name)
		}
	}
	return api.ResolvedJob{}, nil
}

func (s search) partialID() (api.ResolvedJob, error) {
	part := idPart(s.text)
	if len(part) < minPartialID {
		return api.ResolvedJob{}, nil
	}
	return s.byID(filter(s.Jobs, func(st api.JobStatus) bool {
		id := st.Job.String()
		return strings.HasPrefix(id, part) || strings.HasSuffix(id, part)
	}))
}

// shortPrefix accepts any start of an ID, unless a match by chance would expose the caller, or hide a missing job.
func (s search) shortPrefix() (api.ResolvedJob, error) {
	if s.exposesCaller || !s.MissingBefore.IsZero() {
		return api.ResolvedJob{}, nil
	}
	return s.byID(filter(s.Jobs, func(st api.JobStatus) bool { return strings.HasPrefix(st.Job.String(), s.text) }))
}

func (s search) notFound() (api.ResolvedJob, error) {
	member, _, hasSlash := strings.Cut(s.text, "/")
	switch {
	case s.use == api.UseLoad && len(s.named) > 0:
		return s.notLoadable()
	case s.Offline > 0:
		return fail(api.ErrUnknownJob, "%q matches no job's ID or name on the live nodes; offline nodes (%d) may have it",
			s.text, s.Offline)
	case s.Cut:
		return fail(api.ErrUnknownJob, "%q matches no job's ID or name, but some nodes did not list all their jobs", s.text)
	case hasSlash && member != "": // qualifiedName would have answered for a known member
		return fail(api.ErrUnknownJob, "%q matches no job's ID or name, and no member is named %q", s.text, member)
	}
	return fail(api.ErrUnknownJob, "%q matches no job's ID or name", s.text)
}

func (s search) notLoadable() (api.ResolvedJob, error) {
	return fail(api.ErrInput, "the job %q was not started by meshnode.submit or meshnode.spark; use meshnode job result", s.text)
}

func fail(kind error, format string, args ...any) (api.ResolvedJob, error) {
	return api.ResolvedJob{}, cause.Reword(kind, fmt.Sprintf(format, args...))
}
