package route

import (
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// JobQuery is an api.JobQuery in a URL.
type JobQuery struct {
	N           int    `url:"limit"`
	AllOpen     bool   `url:"all_open"`
	Name        string `url:"name"`
	Submitter   string `url:"submitter"`
	Person      string `url:"person"`
	RetryOf     string `url:"retry_of"`
	States      string `url:"state"` // separated by commas
	Since       string `url:"since"` // RFC 3339
	SkipActors  bool   `url:"skip_actors"`
	SkipBacklog bool   `url:"skip_backlog"`
	Calls       bool   `url:"calls"`
}

// EncodeJobQuery returns the request for a query.
func EncodeJobQuery(q api.JobQuery) JobQuery {
	out := JobQuery{
		N: q.Limit, AllOpen: q.AllOpen, SkipActors: !q.CheckActors, SkipBacklog: q.SkipBacklog, Calls: q.DescribeCalls,
		Name: q.Name, Submitter: q.Submitter.String(), Person: q.Person, States: strings.Join(q.States, ","),
	}
	out.RetryOf = q.RetryOf.String()
	if !q.Since.IsZero() {
		out.Since = q.Since.UTC().Format(time.RFC3339Nano)
	}
	return out
}

// Decode reverses EncodeJobQuery. It fails with api.ErrInput.
func (q JobQuery) Decode() (out api.JobQuery, err error) {
	out = api.JobQuery{
		Limit: q.N, AllOpen: q.AllOpen, CheckActors: !q.SkipActors, SkipBacklog: q.SkipBacklog, DescribeCalls: q.Calls,
		Name: q.Name, Person: q.Person,
	}
	if q.States != "" {
		out.States = strings.Split(q.States, ",")
	}
	if q.Submitter != "" {
		if out.Submitter, err = peer.Decode(q.Submitter); err != nil {
			return out, fmt.Errorf("%w: the submitter must be a node's ID, not %q", api.ErrInput, q.Submitter)
		}
	}
	if q.RetryOf != "" {
		if out.RetryOf, err = protocol.ParseCID(q.RetryOf); err != nil {
			return out, fmt.Errorf("%w: retry_of must be a job's ID, not %q", api.ErrInput, q.RetryOf)
		}
	}
	if q.Since != "" {
		if out.Since, err = time.Parse(time.RFC3339, q.Since); err != nil {
			return out, fmt.Errorf("%w: since must be a time such as 2030-01-31T08:00:00Z, not %q", api.ErrInput, q.Since)
		}
	}
	return out, nil
}
