package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// expiryWarning is how early an expiring certificate is reported. It leaves time to find an admin.
const expiryWarning = 14 * 24 * time.Hour

// certificate reports a certificate's expiry and roles.
func certificate(until time.Time, roles []string, now time.Time) []Finding {
	const again = "this certificate was issued for a limited time; ask an admin for a token (meshnode invite), and join with it in a new --dir"
	left := until.Sub(now)
	day := until.UTC().Format(time.DateOnly)
	switch {
	case left <= 0:
		return []Finding{problem("certificate", Bad, "this node's certificate expired on "+day+": other members reject it", again)}
	case left < expiryWarning:
		return []Finding{problem("certificate", Warn, "this node's certificate expires in "+formatDuration(left)+", on "+day, again)}
	}
	var lacks []string
	for _, r := range []struct{ role, means string }{
		{protocol.RoleSubmit, "submit jobs"}, {protocol.RoleWork, "run tasks"},
		{protocol.RoleStore, "store blocks for others"}, {protocol.RoleAdmin, "invite others"},
	} {
		if !slices.Contains(roles, r.role) {
			lacks = append(lacks, r.means)
		}
	}
	valid := "valid until " + day
	if until.Equal(protocol.Never()) {
		valid = "renews itself"
	}
	if len(lacks) > 0 {
		return []Finding{ok("certificate", "%s; this node may not %s", valid, strings.Join(lacks, " or "))}
	}
	return []Finding{ok("certificate", "%s, for all roles", valid)}
}

// members reports the members whose certificates have expired.
func members(h mesh.Health) []Finding {
	var ended []string
	for _, c := range h.Contacts {
		if c.Expired {
			ended = append(ended, memberLabel(c.Name, c.ID))
		}
	}
	if len(ended) == 0 {
		return nil
	}
	return []Finding{problem("certificate", Warn,
		fmt.Sprintf("the certificate has expired on %s: %s", count(len(ended), "other member"), firstFew(ended)),
		"they must rejoin in a new --dir; create their tokens with: meshnode invite")}
}

// versions reports the members that run a different version.
func versions(h mesh.Health, own string) []Finding {
	var foreign, other []string
	for _, c := range h.Contacts {
		switch {
		case c.Foreign:
			foreign = append(foreign, fmt.Sprintf("%s has %s", memberLabel(c.Name, c.ID), cmp.Or(c.Version, "an unknown version")))
		case c.State == view.StateAlive && c.Version != own:
			other = append(other, fmt.Sprintf("%s has %s", memberLabel(c.Name, c.ID), cmp.Or(c.Version, "an unknown version")))
		}
	}
	var out []Finding
	if len(foreign) > 0 {
		out = append(out, problem("version", Bad, "incompatible major version: "+firstFew(foreign)+"; this node has "+own,
			"install the same version on all machines"))
	}
	if len(other) > 0 {
		out = append(out, problem("version", Warn, firstFew(other)+"; this node has "+own,
			"a release works with the one before it; install the same version when convenient"))
	}
	if len(out) == 0 {
		out = append(out, ok("version", "%s; no live member runs a different version", own))
	}
	return out
}
