package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// minPartialID is the length of the shortest start or end of an ID that selects anything. A short name
// therefore never matches another member's job by chance.
const minPartialID = 8

// Names resolves what a user calls a job. Anyone can submit a job under any name, so a name counts only
// together with a submitter.
type Names struct {
	Self peer.ID
	Jobs []api.JobStatus // newest first
	// Peers returns the known members.
	Peers func() []api.Peer
	// Manifest returns a job's verified manifest. An entry of Jobs is only the word of some node.
	Manifest func(api.JobStatus) (*protocol.Manifest, error)
}

// Resolve returns the job with a name of this member, with MEMBER/NAME, or with a part of an ID. Of several
// with one name, it prefers the newest that has not ended. It fails with api.ErrUnknownJob and api.ErrInput.
func (n Names) Resolve(text string) (protocol.CID, error) {
	if text == "" {
		return "", fmt.Errorf("%w: the job's name must not be empty", api.ErrInput)
	}
	if job, err := n.named(n.Self, text); job.Defined() || err != nil {
		return job, err
	}
	member, name, qualified := strings.Cut(text, "/")
	if !qualified {
		return n.withPartialID(text)
	}
	submitter, err := n.member(member)
	if err != nil {
		return "", err
	}
	if job, err := n.named(submitter, name); job.Defined() || err != nil {
		return job, err
	}
	return "", unknownJob("%s has no job named %q", member, name)
}

func unknownJob(format string, args ...any) error {
	return cause.Reword(api.ErrUnknownJob, fmt.Sprintf(format, args...))
}

// named returns the zero CID if the submitter has no such job.
func (n Names) named(submitter peer.ID, name string) (protocol.CID, error) {
	for _, ended := range []bool{false, true} {
		for _, st := range n.Jobs {
			if st.Submitter != submitter || st.Name != name || st.State.Ended() != ended {
				continue
			}
			m, err := n.Manifest(st)
			if err != nil {
				return "", err
			}
			if m.Submitter == submitter && m.Name == name {
				return st.Job, nil
			}
		}
	}
	return "", nil
}

func (n Names) withPartialID(text string) (protocol.CID, error) {
	part := strings.TrimLeft(text, ".…")
	var found []protocol.CID
	for _, st := range n.Jobs {
		id := st.Job.String()
		if len(part) >= minPartialID && (strings.HasPrefix(id, part) || strings.HasSuffix(id, part)) {
			found = append(found, st.Job)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", fmt.Errorf("%w: %q matches %d jobs; the newest is %s", api.ErrInput, text, len(found), found[0])
	case slices.ContainsFunc(n.Jobs, func(st api.JobStatus) bool { return st.Name == text }):
		return "", unknownJob("this node has submitted no job named %q; for that of another member, use its ID, or MEMBER/%s outside OpenSSH", text, text)
	}
	return "", unknownJob("%q matches no job's ID or name", text)
}

// member resolves a node's name, its ID or the end of its ID.
func (n Names) member(text string) (peer.ID, error) {
	if id, err := peer.Decode(text); err == nil {
		return id, nil
	}
	var found []peer.ID
	for _, p := range n.Peers() {
		endsID := len(text) >= minPartialID && strings.HasSuffix(p.ID.String(), text)
		if p.Name == text || endsID {
			found = append(found, p.ID)
		}
	}
	switch len(found) {
	case 0:
		return "", unknownJob("this node has no job of that name, and no member has the name or ID %q", text)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%w: %d members are named %q; use an ID, such as %s", api.ErrInput, len(found), text, found[0])
}
