package checkup

import (
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// maxNamed bounds the members that are told of one by one.
const maxNamed = 8

// justBefore is how long before a member was given up a dial may have failed for the same
// reason.
const justBefore = 10 * time.Second

// muster sorts the other members by what is to be said of them.
type muster struct {
	alive, left, unseen int
	lost                []mesh.Contact // dead, or suspected
	apart               []mesh.Contact // alive to others, and not reached from here
	oneWay              []mesh.Contact // they reach this node, and it does not reach them
	refuse              []mesh.Contact // they turn this node away
	waiting             []mesh.Contact // not seen since this node started
}

func sortOut(h mesh.Health) (m muster) {
	for _, c := range h.Contacts {
		failed := c.Failure != nil
		switch {
		case failed && c.Failure.Cause == mesh.CauseTurnedAway && !c.Connected:
			m.refuse = append(m.refuse, c)
		case c.State == mesh.StateLeft:
			m.left++
		case c.Expired:
		case c.State == "":
			m.unseen++
			m.waiting = append(m.waiting, c)
		case c.State != mesh.StateAlive:
			if failed && c.Failure.At.Before(c.Since.Add(-justBefore)) {
				c.Failure = nil // it is from an earlier absence
			}
			m.lost = append(m.lost, c)
		case failed && !c.Connected:
			m.apart = append(m.apart, c)
		case failed && c.Failure.At.After(c.Since): // an older failure is from before it came
			m.oneWay = append(m.oneWay, c)
			m.alive++
		default:
			m.alive++
		}
	}
	return m
}

// peers tells who can be reached, and of each who cannot, why.
func peers(h mesh.Health, now time.Time) []Finding {
	m := sortOut(h)
	if h.Twin != nil && len(m.lost) > 0 {
		return []Finding{trouble("peers", Warn, "members seem to be gone, perhaps only since their answers go to the other node with this identity", "end the copy first, then look again")}
	}
	out := []Finding{m.summary(h)}
	each := func(all []mesh.Contact, level Level, what func(mesh.Contact) string) {
		for i, c := range all {
			if i == maxNamed {
				out = append(out, trouble("peers", level, fmt.Sprintf("and %d more like that", len(all)-i), "see them all with: meshnode peer ls"))
				return
			}
			reason, hint := Why(c.Failure)
			out = append(out, trouble("peers", level, who(c.Name, c.ID)+" "+what(c)+reason, hint))
		}
	}
	each(m.refuse, Bad, func(mesh.Contact) string { return "cannot be joined: " })
	each(m.lost, Warn, func(c mesh.Contact) string {
		return fmt.Sprintf("is %s, since %s: ", c.State, span(now.Sub(c.Since)))
	})
	each(m.apart, Warn, func(mesh.Contact) string { return "is alive to others, and cannot be reached from here: " })
	each(m.oneWay, Warn, func(mesh.Contact) string {
		return "reaches this node, and cannot be reached from here: "
	})
	if m.alive == 0 {
		each(m.waiting, Warn, func(mesh.Contact) string { return "has not been seen since this node started: " })
	}
	return out
}

// summary is the one line on all members.
func (m muster) summary(h mesh.Health) Finding {
	gone := len(m.lost) + len(m.refuse) + m.unseen
	unseen := "not seen since this node started"
	if m.alive > 0 && m.unseen <= maxNamed { // else each has a line, or they are too many
		var names []string
		for _, c := range m.waiting {
			names = append(names, who(c.Name, c.ID))
		}
		unseen += ": " + strings.Join(names, ", ")
	}
	var parts []string
	for _, p := range []struct {
		n    int
		what string
	}{{m.left, "left"}, {m.unseen, unseen}, {len(m.lost), "suspected or dead"}} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("; %d %s", p.n, p.what))
		}
	}
	rest := strings.Join(parts, "")
	switch {
	case h.Newcomer && m.alive == 0:
		return trouble("peers", Bad, "no member has let this node in yet", "is a node that the token names running, and does a firewall let its port through?")
	case m.alive+len(m.apart) > 0:
		return ok("peers", "%s alive and reached%s", count(m.alive, "other member"), rest)
	case gone > 0:
		text := "the one other member cannot be reached"
		if gone > 1 {
			text = fmt.Sprintf("none of the %d other members can be reached%s", gone, rest)
		}
		return trouble("peers", Bad, text,
			"start one of them (meshnode start): it goes back to its mesh by itself, and this node dials on for ever; if they run and have moved, name the address that status prints there, with: meshnode peer add ADDRESS")
	case m.left > 0:
		return trouble("peers", Warn, fmt.Sprintf("this node is alone: %s left", count(m.left, "other member")), "they come back when they start again; let another machine in with: meshnode invite")
	}
	if far := elsewhere(h.Others); far != "" {
		return ok("peers", "this node is the only member of the region %s; %s", h.Region, far)
	}
	return trouble("peers", Warn, "this node is alone in its mesh: nobody else has joined", "let another machine in with: meshnode invite")
}

// elsewhere says how many live in other regions, or nothing.
func elsewhere(regions []mesh.RegionInfo) string {
	n, names := 0, []string{}
	for _, r := range regions {
		if r.Members > 0 {
			n, names = n+r.Members, append(names, r.Name)
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s in others (%s)", count(n, "member"), strings.Join(names, ", "))
}

// strayFor is how long somebody who was refused is told of.
const strayFor = time.Hour

// admission tells who was not let in lately.
func admission(h mesh.Health, now time.Time) (out []Finding) {
	for _, s := range h.Strays {
		if now.Sub(s.At) > strayFor {
			continue
		}
		out = append(out, trouble("admission", Warn, fmt.Sprintf("a node was not let in %s ago: %s: %v", span(now.Sub(s.At)), who("", s.ID), s.Err),
			"if it should be let in, give it a new token, made with: meshnode invite"))
	}
	return out
}

// lateScore is from which score on a node is slow: a probe that somebody else's
// death spoiled costs one, and the next good one takes that back.
const lateScore = 3

// timing tells whether the failure detector finds this node itself too slow.
// With members lost, with none, and beside a twin, its points say more of them than of this node.
func timing(h mesh.Health) []Finding {
	score, m := h.Score, sortOut(h)
	if score < lateScore || m.alive == 0 || len(m.lost) > 0 || h.Twin != nil {
		return nil
	}
	return []Finding{trouble("timing", Warn, fmt.Sprintf("this node answers and asks too late: the failure detector gives it %d of 7 points for that", score),
		"the machine is overloaded: end what else runs there, or start the node with fewer --slots")}
}
