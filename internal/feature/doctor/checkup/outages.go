package checkup

import (
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/feature/actors"
)

// outages reports the durable actors that cannot answer calls.
func outages(all []actors.Outage, health mesh.Health) (out []Finding) {
	names := map[peer.ID]string{}
	for _, c := range health.Contacts {
		names[c.ID] = c.Name
	}
	for i, o := range all {
		if i == maxWaiting {
			return append(out, problem("actors", Bad, "and "+count(len(all)-i, "more durable actor"), "list them with: meshnode job ls"))
		}
		var silent []string
		for _, id := range o.Silent {
			silent = append(silent, memberLabel(names[id], id))
		}
		hint := fmt.Sprintf("start or reconnect %s; if that is impossible, give up the actor: cancel its job, and delete the key %q",
			strings.Join(silent, " or "), actors.KeyPrefix+o.Name)
		out = append(out, problem("actors", Bad, fmt.Sprintf("the durable actor %q cannot answer calls, because %s", o.Name, o.Reason()), hint))
	}
	return out
}
