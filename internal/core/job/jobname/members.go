package jobname

import (
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/protocol"
)

// maxSpellings is the number of members that an error suggests.
const maxSpellings = 4

// same reports whether two nodes have the same owner.
func (s search) same(a, b peer.ID) bool {
	return api.Owner{Node: a, Person: s.persons[a]}.Same(api.Owner{Node: b, Person: s.persons[b]})
}

// ownedLike returns the jobs that have the same owner as a member.
func (s search) ownedLike(member peer.ID, jobs []api.JobStatus) []api.JobStatus {
	return filter(jobs, func(st api.JobStatus) bool { return s.same(st.Submitter, member) })
}

// withOwnerOf adds a node to a list, unless that has one of the same owner.
func (s search) withOwnerOf(id peer.ID, ids []peer.ID) []peer.ID {
	if slices.ContainsFunc(ids, func(other peer.ID) bool { return s.same(id, other) }) {
		return ids
	}
	return append(ids, id)
}

// submitters returns one submitter for each owner, in the order of the jobs.
func (s search) submitters(jobs []api.JobStatus) (ids []peer.ID) {
	for _, st := range jobs {
		ids = s.withOwnerOf(st.Submitter, ids)
	}
	return ids
}

// trusts reports whether a member can already run code in this node's Python programs. A worker writes the
// results that they unpickle, a storing member says which results a job has, and an admin can invite either.
// A removed member has no roles.
func (s search) trusts(id peer.ID) bool {
	if s.same(id, s.Self) {
		return true
	}
	runsCode := func(role string) bool {
		return role == protocol.RoleWork || role == protocol.RoleStore || role == protocol.RoleAdmin
	}
	return slices.ContainsFunc(s.Roles(id), runsCode)
}

// preferTrusted returns the jobs of trusted members, or all jobs if no trusted member has one.
func (s search) preferTrusted(jobs []api.JobStatus) []api.JobStatus {
	isTrusted := map[peer.ID]bool{}
	for _, st := range jobs {
		if _, isKnown := isTrusted[st.Submitter]; !isKnown {
			isTrusted[st.Submitter] = s.trusts(st.Submitter)
		}
	}
	if trusted := filter(jobs, func(st api.JobStatus) bool { return isTrusted[st.Submitter] }); len(trusted) > 0 {
		return trusted
	}
	return jobs
}

// membersCalled returns one node for each owner that a text may mean in MEMBER/NAME, given the jobs called NAME.
//
// A person's name comes first, because a node can take any name. A current node comes before a removed one, whose
// replacement often has the same name, unless the removed one has an open job among those. Even then, a removed node
// without a person yields to a namesake that has such a job too.
func (s search) membersCalled(text string, jobs []api.JobStatus) []peer.ID {
	if at := slices.IndexFunc(s.Members, func(m api.Admission) bool { return m.Person == text }); at >= 0 {
		return []peer.ID{s.Members[at].ID}
	}
	current, removed := s.nodesCalled(text)
	isReplaced := slices.ContainsFunc(current, func(id peer.ID) bool { return len(s.ownedLike(id, jobs)) > 0 })
	goesOn := func(id peer.ID) bool {
		if isReplaced && s.persons[id] == "" {
			return false
		}
		versions, _ := s.versionsOf(id, jobs) // the caller gets the same error
		return slices.ContainsFunc(versions, func(st api.JobStatus) bool { return !st.State.Ended() })
	}
	nodes := slices.DeleteFunc(slices.Clone(removed), func(id peer.ID) bool { return !goesOn(id) })
	if len(nodes) == 0 {
		nodes = current
	}
	if len(nodes) == 0 {
		nodes = removed
	}

	var owners []peer.ID
	for _, id := range nodes {
		owners = s.withOwnerOf(id, owners)
	}
	return owners
}

// nodesCalled returns the nodes with a name, an ID or the end of an ID.
func (v View) nodesCalled(text string) (current, removed []peer.ID) {
	mayBeID := len(text) >= minPartialID
	if id, err := peer.Decode(text); err == nil && mayBeID {
		return []peer.ID{id}, nil
	}
	matches := func(id peer.ID, name string) bool {
		endsID := mayBeID && strings.HasSuffix(id.String(), text)
		return name == text || endsID
	}

	for _, m := range v.Members {
		switch {
		case m.Removed == nil && matches(m.ID, ""):
			current = append(current, m.ID)
		case m.Removed != nil && matches(m.ID, m.Removed.Name):
			removed = append(removed, m.ID)
		}
	}
	for _, p := range v.Peers() {
		isCounted := slices.Contains(current, p.ID) || slices.Contains(removed, p.ID)
		if !isCounted && matches(p.ID, p.Name) {
			current = append(current, p.ID)
		}
	}
	return current, removed
}

// nameOf returns a member's name, or "" if it is unknown.
func (v View) nameOf(id peer.ID) string {
	for _, m := range v.Members {
		if m.ID == id && m.Removed != nil {
			return m.Removed.Name
		}
	}
	for _, p := range v.Peers() {
		if p.ID == id {
			return p.Name
		}
	}
	return ""
}

// label returns the name of a member's owner if that is printable and selects it in MEMBER/NAME, and otherwise its ID.
func (s search) label(id peer.ID) string {
	if person := s.persons[id]; person != "" {
		return person
	}
	name := s.nameOf(id)
	isPlain := name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r == '/' || !strconv.IsPrint(r) })
	if isPlain && slices.Equal(s.membersCalled(name, s.Jobs), []peer.ID{id}) {
		return name
	}
	return id.String()
}

// spellings lists MEMBER/NAME for the first few members.
func (s search) spellings(members []peer.ID, name string) string {
	var all []string
	for _, id := range members[:min(len(members), maxSpellings)] {
		all = append(all, shellword.Quote(s.label(id)+"/"+name))
	}
	return strings.Join(all, " or ")
}
