package checkup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// endsSoon is how long before its end a certificate is warned of: enough to
// find the person who may invite.
const endsSoon = 14 * 24 * time.Hour

// own is what certificate says of a running node, which knows whether anybody is left then
// to let it in again: a certificate ends with that of the member who invited.
func own(h mesh.Health, now time.Time) []Finding {
	out := certificate(h.Until, h.Roles, now)
	later := slices.ContainsFunc(h.Contacts, func(c mesh.Contact) bool { return c.Until.After(h.Until) })
	if out[0].Level != OK && !later {
		out[0].Text += "; no member is known whose certificate ends later"
		out[0].Hint = "found a new mesh before that day, in a new --dir (meshnode start), let the others join it (meshnode invite), and add there what is to be kept; nothing renews a certificate yet"
	}
	return out
}

// certificate tells how long this node is a member, and what it may do.
func certificate(until time.Time, roles []string, now time.Time) []Finding {
	const again = "ask a member that may invite, and whose own certificate ends later, for a token (meshnode invite), and join with it in a new --dir; nothing renews a certificate yet"
	left := until.Sub(now)
	day := until.UTC().Format(time.DateOnly)
	switch {
	case left <= 0:
		return []Finding{trouble("certificate", Bad, "this node's certificate ended on "+day+": no member lets it in", again)}
	case left < endsSoon:
		return []Finding{trouble("certificate", Warn, "this node's certificate ends in "+span(left)+", on "+day, again)}
	}
	var lacks []string
	for _, r := range []struct{ role, means string }{
		{protocol.RoleSubmit, "submit jobs"}, {protocol.RoleWork, "run tasks"}, {protocol.RoleStore, "keep blocks of others"}, {protocol.RoleAdmin, "invite others"},
	} {
		if !slices.Contains(roles, r.role) {
			lacks = append(lacks, r.means)
		}
	}
	if len(lacks) > 0 {
		return []Finding{ok("certificate", "good until %s; by it this node may not %s", day, strings.Join(lacks, ", nor "))}
	}
	return []Finding{ok("certificate", "good until %s, for all roles", day)}
}

// members tells whose certificates have ended.
func members(h mesh.Health) []Finding {
	var ended []string
	for _, c := range h.Contacts {
		if c.Expired {
			ended = append(ended, who(c.Name, c.ID))
		}
	}
	if len(ended) == 0 {
		return nil
	}
	return []Finding{trouble("certificate", Warn, fmt.Sprintf("of %s the certificate has ended: %s", count(len(ended), "other member"), some(ended, maxNamed)),
		"let them join again in a new --dir, with tokens made with: meshnode invite")}
}

// versions tells whose program is of another version than this node's.
func versions(h mesh.Health, own string) []Finding {
	var foreign, other []string
	for _, c := range h.Contacts {
		switch {
		case c.Foreign:
			foreign = append(foreign, fmt.Sprintf("%s has %s", who(c.Name, c.ID), orUnknown(c.Version)))
		case c.State == mesh.StateAlive && c.Version != own:
			other = append(other, fmt.Sprintf("%s has %s", who(c.Name, c.ID), orUnknown(c.Version)))
		}
	}
	var out []Finding
	if len(foreign) > 0 {
		out = append(out, trouble("version", Bad, "another major version, with which this one cannot work: "+some(foreign, maxNamed)+"; this node has "+own, "install the same version on all machines"))
	}
	if len(other) > 0 {
		out = append(out, trouble("version", Warn, some(other, maxNamed)+"; this node has "+own, "they work together as long as their major versions agree; install the same one where it suits"))
	}
	if len(out) == 0 {
		out = append(out, ok("version", "%s; no live member has another one", own))
	}
	return out
}

func orUnknown(s string) string {
	if s == "" {
		return "an unknown one"
	}
	return s
}
