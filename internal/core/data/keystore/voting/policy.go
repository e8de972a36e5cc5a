package voting

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// survey is what a voter knows of the others when it decides on the next epoch.
type survey struct {
	config *Config
	view   *View
	status Responses // to OpStatus
	// isInstallLate means that a voter which is still installing has taken too long.
	isInstallLate bool
	// firstHasFailed means that the second of two voters has seen the first one fail in this epoch.
	firstHasFailed bool
}

// hasLostVote reports whether a voter's response, which may be nil, shows that it will never vote in the epoch again.
func (r *Response) hasLostVote() bool { return r.is(NoVote) || r.is(Fenced) }

// isLost reports whether the voters will never have a quorum again, so that only a founding can help.
func (c *Config) isLost(rs Responses, view *View) bool {
	return !c.hasQuorum(func(id peer.ID) bool { return view.remains(id) && !rs[id].hasLostVote() })
}

// presumedStatus returns the responses that the view alone predicts, given whether this node is leaving.
func presumedStatus(c *Config, view *View, self *Standing) Responses {
	status := Responses{}
	for _, id := range filter(c.Nodes(), view.isAlive) {
		status[id] = &Response{Standing: &Standing{}}
	}
	status[self.Self.Node] = &Response{Verdict: self.verdict(c.Epoch), Standing: self}
	return status
}

func (s *survey) isInstalled(seat Seat) bool { return s.status[seat.Node].is(Done) }

func (s *survey) isResponsive(seat Seat) bool {
	return s.isInstalled(seat) || s.status[seat.Node].is(Installing) && !s.isInstallLate
}

// isFit reports whether a responsive voter should remain one.
func (s *survey) isFit(seat Seat) bool {
	standing := s.status[seat.Node].Standing
	return !standing.Leaving && !standing.Full && slices.Contains(s.view.candidates(), seat.Node)
}

// staying returns the voters that the next epoch keeps, in its order. The unfit ones stay until a fit one has the keys.
func (s *survey) staying() []Seat {
	stay := filter(s.config.Voters, s.isResponsive)
	if fit := filter(stay, s.isFit); slices.ContainsFunc(fit, s.isInstalled) {
		stay = fit
	}

	// Two voters stop with the first one, so that should be the one that has failed less recently.
	if s.firstHasFailed && len(stay) == 2 && s.isSettled() {
		slices.Reverse(stay)
	}
	return stay
}

// isSettled reports whether every voter has installed the epoch.
func (s *survey) isSettled() bool {
	return len(filter(s.config.Voters, s.isInstalled)) == len(s.config.Voters)
}

// isInviter reports whether a node should look for a newcomer. One inviter is enough.
func (s *survey) isInviter(id peer.ID) bool {
	return s.config.Voters[0].Node == id && s.besideNewcomer() != nil
}

// besideNewcomer returns the voters that stay if one is added, or nil if none should be.
func (s *survey) besideNewcomer() []Seat {
	voters := s.config.Voters
	switch {
	case !s.isSettled():
		return nil
	case len(voters) < MaxVoters:
		return voters
	case !slices.ContainsFunc(voters, s.isFit):
		return voters[:MaxVoters-1]
	}
	return nil
}
