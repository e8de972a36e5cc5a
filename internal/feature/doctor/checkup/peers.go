package checkup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// maxNamed limits the members that are listed individually.
const maxNamed = 8

// failureWindow is how long before a member was declared dead a dial failure still counts as the
// reason.
const failureWindow = 10 * time.Second

// peerGroups classifies the other members by reachability.
type peerGroups struct {
	alive, left int
	away        int            // portable members that are offline
	lost        []mesh.Contact // dead or suspect
	unreachable []mesh.Contact // alive according to others, but unreachable from here
	oneWay      []mesh.Contact // can dial this node, but cannot be dialed from here
	rejecting   []mesh.Contact // reject this node
	waiting     []mesh.Contact // not seen since this node started
}

func groupPeers(h mesh.Health) (m peerGroups) {
	for _, c := range h.Contacts {
		failed := c.Failure != nil
		switch {
		case failed && c.Failure.Cause == dial.CauseTurnedAway && !c.Connected:
			m.rejecting = append(m.rejecting, c)
		case c.State == view.StateLeft:
			m.left++
		case c.Expired:
		case c.Visits && c.State != view.StateAlive:
			m.away++
		case c.State == "":
			m.waiting = append(m.waiting, c)
		case c.State != view.StateAlive:
			if failed && c.Failure.At.Before(c.Since.Add(-failureWindow)) {
				c.Failure = nil // left over from an earlier outage
			}
			m.lost = append(m.lost, c)
		case failed && !c.Connected:
			m.unreachable = append(m.unreachable, c)
		case c.Link.Kind == api.LinkRelayed, failed && c.Failure.Cause == dial.CauseNoRelay: // behind a NAT, and connected
			m.alive++
		case failed && c.Failure.At.After(c.Since): // older failures predate the member's return
			m.oneWay = append(m.oneWay, c)
			m.alive++
		default:
			m.alive++
		}
	}
	return m
}

// peers reports how many members are reachable, and why each of the others is not.
func peers(h mesh.Health, now time.Time) []Finding {
	m := groupPeers(h)
	if h.Twin != nil && len(m.lost) > 0 {
		return []Finding{problem("peers", Warn, "members appear to be down, "+
			"possibly because their replies go to the other node with this identity", "stop the duplicate node, then check again")}
	}
	out := []Finding{m.summary(h)}
	each := func(all []mesh.Contact, level Level, what func(mesh.Contact) string) {
		for i, c := range all {
			if i == maxNamed {
				out = append(out, problem("peers", level, fmt.Sprintf("and %d more members like these", len(all)-i), "see them all with: meshnode peer ls"))
				return
			}
			reason, hint := Why(c.Failure)
			if c.Connected && c.Failure != nil && c.Failure.Cause == dial.CauseNoRoute {
				hint = "it is on another network, probably behind a NAT; that does no harm while it can dial this node"
			}
			out = append(out, problem("peers", level, memberLabel(c.Name, c.ID)+" "+what(c)+reason, hint))
		}
	}
	each(m.rejecting, Bad, func(mesh.Contact) string { return "cannot be joined: " })
	each(m.lost, Warn, func(c mesh.Contact) string {
		return fmt.Sprintf("has been %s for %s: ", c.State, formatDuration(now.Sub(c.Since)))
	})
	each(m.unreachable, Warn, func(mesh.Contact) string { return "is alive, but cannot be reached from this node: " })
	each(m.oneWay, Warn, func(mesh.Contact) string {
		return "can reach this node, but cannot be reached from it: "
	})
	if m.alive == 0 {
		each(m.waiting, Warn, func(mesh.Contact) string { return "has not been seen since this node started: " })
	}
	return out
}

// summary returns the one-line summary of all members.
func (m peerGroups) summary(h mesh.Health) Finding {
	gone := len(m.lost) + len(m.rejecting) + len(m.waiting)
	unseen := "not seen since this node started"
	if m.alive > 0 && len(m.waiting) <= maxNamed { // otherwise they are listed individually, or there are too many
		var names []string
		for _, c := range m.waiting {
			names = append(names, memberLabel(c.Name, c.ID))
		}
		unseen += ": " + strings.Join(names, ", ")
	}
	var parts []string
	for _, p := range []struct {
		n    int
		what string
	}{{m.left, "left"}, {m.away, "portable and away"}, {len(m.waiting), unseen}, {len(m.lost), "suspected or dead"}} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("; %d %s", p.n, p.what))
		}
	}
	rest := strings.Join(parts, "")
	switch {
	case h.Newcomer && m.alive == 0:
		return problem("peers", Bad, "this node has not been admitted to a mesh yet",
			"check that a node named in the token is running and that no firewall blocks its port")
	case m.alive+len(m.unreachable) > 0:
		return ok("peers", "%s alive and reachable%s", count(m.alive, "other member"), rest)
	case m.away > 0 && gone == 0:
		return ok("peers", "no other member is online%s", rest)
	case gone > 0:
		text := "the only other member cannot be reached"
		if others := gone + m.away; others > 1 {
			text = fmt.Sprintf("none of the %d other members can be reached%s", others, rest)
		}
		return problem("peers", Bad, text,
			"start one of them (meshnode start): it rejoins automatically, and this node keeps dialing; "+
				"if one is running at a new address, take the address from its status and add it with: meshnode peer add ADDRESS")
	case m.left > 0:
		return problem("peers", Warn, fmt.Sprintf("this node is alone: %s left", count(m.left, "other member")),
			"members rejoin when they restart; if one has a new address or port, run: meshnode peer add ADDRESS; "+
				"add another machine with: meshnode invite")
	}
	if len(h.Unreached) > 0 { // their figures are stale, and regions reports them
		return ok("peers", "this node is the only member of the region %s", h.Region)
	}
	if far := otherRegions(h.Others); far != "" {
		return ok("peers", "this node is the only member of the region %s; %s", h.Region, far)
	}
	return problem("peers", Warn, "this node is alone in its mesh: no other node has joined", "add another machine with: meshnode invite")
}

// otherRegions describes the live members of other regions. Without any, it returns "".
func otherRegions(regions []region.Info) string {
	n, names := 0, []string{}
	for _, r := range regions {
		if r.Members > 0 {
			n, names = n+r.Members, append(names, r.Name)
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s in other regions (%s)", count(n, "member"), strings.Join(names, ", "))
}

// rejectionWindow is how long a rejected join attempt is reported.
const rejectionWindow = time.Hour

// admission reports recently rejected join attempts.
func admission(h mesh.Health, now time.Time) (out []Finding) {
	for _, s := range h.Strays {
		if now.Sub(s.At) > rejectionWindow {
			continue
		}
		if removal := new(auth.RemovedError); errors.As(s.Err, &removal) && removal.Subject == s.ID {
			out = append(out, problem("admission", Warn, fmt.Sprintf("a removed member was denied admission %s ago: %s",
				formatDuration(now.Sub(s.At)), memberLabel("", s.ID)), "it stays out; meshnode member ls shows its removal"))
			continue
		}
		if errors.Is(s.Err, auth.ErrOlder) {
			out = append(out, problem("admission", Warn, fmt.Sprintf("a member that runs a release before %s was denied admission %s ago: %s",
				auth.OldestRelease, formatDuration(now.Sub(s.At)), memberLabel("", s.ID)), updateHint))
			continue
		}
		hint := "to admit it, create a new token with: meshnode invite"
		if errors.Is(s.Err, protocol.ErrExpired) {
			hint = compareClocksHint + "; if both are right, create a new token with: meshnode invite"
		}
		if errors.Is(s.Err, auth.ErrUnvouched) {
			hint = unvouchedHint
		}
		out = append(out, problem("admission", Warn, fmt.Sprintf("a node was denied admission %s ago: %s: %v",
			formatDuration(now.Sub(s.At)), memberLabel("", s.ID), s.Err), hint))
	}
	return out
}

// unvouchedHint is for a peer that this node refuses with auth.ErrUnvouched.
const unvouchedHint = "if it has joined while this node was away, start a member that knows it, " +
	"or run meshnode peer add here with the address that meshnode status prints there"

// slowScore is the health score at which a node counts as slow. Lower scores are normal: a probe
// that fails because its target died adds a point, and the next successful probe removes it.
const slowScore = 3

// timing reports whether the failure detector considers this node slow. The score is ignored if
// members are down, none is alive, or the identity is duplicated, because it then reflects the
// other nodes.
func timing(h mesh.Health) []Finding {
	score, m := h.Score, groupPeers(h)
	reflectsOthers := m.alive == 0 || len(m.lost)+m.away > 0 || h.Twin != nil
	if score < slowScore || reflectsOthers {
		return nil
	}
	return []Finding{problem("timing", Warn, fmt.Sprintf("this node is slow to send and answer probes: its health score is %d (0 is best, 7 is worst)", score),
		"the machine is overloaded: stop other programs, or restart the node with fewer --slots")}
}

// duplicateHint is the fix for a duplicate identity. Only the user knows which node is the copy.
const duplicateHint = "stop the node that runs from the copied directory, " +
	"get a token from a member (meshnode invite), and join in a new directory (meshnode --dir NEW start --join TOKEN)"

// identities reports duplicates of this node's identity and of other members' identities.
func identities(h mesh.Health) (out []Finding) {
	if h.Twin != nil {
		out = append(out, problem("identity", Bad, "another node runs with this node's identity, "+describeDuplicate(*h.Twin)+
			", or did until a few seconds ago: members cannot tell them apart, so each receives tasks and data meant for the other", duplicateHint))
	}
	for _, p := range slices.SortedFunc(maps.Keys(h.Twins), func(a, b peer.ID) int { return slices.Compare([]byte(a), []byte(b)) }) {
		both := h.Twins[p]
		out = append(out, problem("identity", Warn, fmt.Sprintf("two nodes run with the identity of one member, %s: %s and %s",
			memberLabel("", p), describeDuplicate(both[0]), describeDuplicate(both[1])), duplicateHint))
	}
	return out
}

// describeDuplicate returns the name and address of a node with a duplicate identity.
func describeDuplicate(t api.Twin) string {
	if len(t.Addrs) == 0 {
		return fmt.Sprintf("%q", t.Name)
	}
	return fmt.Sprintf("%q at %s", t.Name, t.Addrs[0])
}

// pauses reports whether this node or other members are paused. Only a pause without an end is a
// problem, because it is easy to forget.
func pauses(own *api.Pause, peers []api.Peer) []Finding {
	var out []Finding
	switch {
	case own == nil:
	case own.Requested && own.Until == nil:
		out = append(out, problem("pause", Warn, "this node is paused "+own.String(), "let it run tasks again with: meshnode resume"))
	default:
		out = append(out, ok("pause", "this node is paused %s", own))
	}
	var names []string
	for _, p := range peers {
		if p.Paused && !p.Self {
			names = append(names, memberLabel(p.Name, p.ID))
		}
	}
	if len(names) > 0 {
		out = append(out, ok("pause", "%s paused: %s", count(len(names), "other member"), firstFew(names)))
	}
	return out
}
