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

// trusts reports whether a member can already run code in this node's Python programs. A worker writes the
// results that they unpickle, a storing member says which results a job has, and an admin can invite either.
// A removed member has no roles.
func (v View) trusts(id peer.ID) bool {
	if id == v.Self {
		return true
	}
	runsCode := func(role string) bool {
		return role == protocol.RoleWork || role == protocol.RoleStore || role == protocol.RoleAdmin
	}
	return slices.ContainsFunc(v.Roles(id), runsCode)
}

// trustedFirst moves the jobs of trusted members to the front, and otherwise keeps the order.
func (v View) trustedFirst(jobs []api.JobStatus) []api.JobStatus {
	untrusted := slices.DeleteFunc(submitters(jobs), v.trusts)
	front := filter(jobs, func(st api.JobStatus) bool { return !slices.Contains(untrusted, st.Submitter) })
	back := filter(jobs, func(st api.JobStatus) bool { return slices.Contains(untrusted, st.Submitter) })
	return append(front, back...)
}

// membersCalled returns the members with a name, an ID or the end of an ID. A removed member counts only if
// no current one matches, because its replacement often has the same name.
func (v View) membersCalled(text string) []peer.ID {
	mayBeID := len(text) >= minPartialID
	if id, err := peer.Decode(text); err == nil && mayBeID {
		return []peer.ID{id}
	}
	matches := func(id peer.ID, name string) bool {
		endsID := mayBeID && strings.HasSuffix(id.String(), text)
		return name == text || endsID
	}

	var current, removed []peer.ID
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
	if len(current) > 0 {
		return current
	}
	return removed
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

// label returns a member's name if that is printable and selects it in MEMBER/NAME, and otherwise its ID.
func (v View) label(id peer.ID) string {
	name := v.nameOf(id)
	isPlain := name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r == '/' || !strconv.IsPrint(r) })
	if isPlain && slices.Equal(v.membersCalled(name), []peer.ID{id}) {
		return name
	}
	return id.String()
}

// spellings lists MEMBER/NAME for the first few members.
func (v View) spellings(members []peer.ID, name string) string {
	var all []string
	for _, id := range members[:min(len(members), maxSpellings)] {
		all = append(all, shellword.Quote(v.label(id)+"/"+name))
	}
	return strings.Join(all, " or ")
}
