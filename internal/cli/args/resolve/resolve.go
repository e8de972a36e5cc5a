// Package resolve turns what a user types into the ID of a file, job, member or token. It accepts
// names and the shortened IDs that other commands print.
//
// The functions are safe for concurrent use.
package resolve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// CID parses the CID of a file or job.
func CID(text string) (protocol.CID, error) {
	id, err := protocol.ParseCID(text)
	if err == nil {
		return id, nil
	}
	if id, is := CIDWithPath(text); is {
		return "", PathError(text, id)
	}
	err = fmt.Errorf("%q is %w", text, protocol.ErrCID)
	if strings.HasPrefix(text, "/") {
		return "", cause.WithHint(err, "for a path in the shared tree, use: meshnode fs cat "+shellword.Quote(text)+", fs get or fs stat")
	}
	return "", err
}

// CIDWithPath returns the CID in a reference of the form CID/PATH, /ipfs/CID or ipfs://CID, which
// IPFS tools accept.
func CIDWithPath(text string) (protocol.CID, bool) {
	first, _, more := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(text, "ipfs://"), "/ipfs/"), "/")
	id, err := protocol.ParseCID(first)
	return id, err == nil && (more || first != text)
}

// PathError returns the error for a CID that is combined with a path.
func PathError(text string, id protocol.CID) error {
	return cause.WithHint(fmt.Errorf("%q: a CID cannot be combined with a path", text),
		"download the whole folder with: meshnode get "+id.String()+" -o PATH; or use the file's own CID, which meshnode add FILE prints")
}

// File resolves text to a file: either a CID or the result of a job.
func File(ctx context.Context, c *localapi.Client, text string) (protocol.CID, error) {
	id, err := CID(text)
	if err == nil && id.Codec() != protocol.CodecDagCBOR { // job IDs use DAG-CBOR
		return id, nil
	}
	if _, inside := CIDWithPath(text); err != nil && inside {
		return "", err
	}
	job, err := Job(ctx, c, text, api.UseRead, os.Stderr)
	if err != nil {
		return "", cause.WithHint(err, "use a CID (meshnode add prints one) or a job (list them with: meshnode job ls)")
	}
	switch st, err := c.JobStatus(ctx, job); {
	case err != nil:
		return "", err
	case !result.Available(st):
		return "", cause.WithHint(fmt.Errorf("job %s %s and has no result", job, render.JobPredicate(st)),
			"wait for it with: meshnode job wait "+job.String())
	case st.Commands:
		return "", cause.WithHint(fmt.Errorf("job %s was run by each, so its result is not a single file", job),
			"store its output with: meshnode job result "+job.String()+" | meshnode fs put - PATH")
	default:
		return st.Root, nil
	}
}

// Member resolves a name, an ID or the end of an ID to exactly one member.
func Member(text string, all []api.Admission, known render.Names) (peer.ID, error) {
	if id, err := peer.Decode(text); err == nil && id.String() == text { // all lacks the ephemeral members that have departed
		return id, nil
	}
	var found, removed []peer.ID
	for _, m := range all {
		name := known[m.ID]
		if m.Removed != nil {
			name = "" // another member may use the name now
		}
		if m.Removed != nil && m.Removed.Name == text {
			removed = append(removed, m.ID)
		}
		if render.MeansNode(text, m.ID, name) {
			found = append(found, m.ID)
		}
	}
	switch len(found) {
	case 0:
		if len(removed) > 0 {
			return "", fmt.Errorf("no member has the name or ID %q; to name the one that was removed, use its ID: %s",
				text, strings.Join(render.Map(removed, render.ShortID), " or "))
		}
		return "", fmt.Errorf("no member has the name or ID %q", text)
	case 1:
		return found[0], nil
	}
	return "", errors.New("several members are named " + text + "; use one of these IDs: " + strings.Join(render.Map(found, peer.ID.String), ", "))
}

// Invitation resolves a token, its ID or the end of its ID to the full ID.
func Invitation(text string, all []api.Invitation) (peer.ID, error) {
	key, isToken := protocol.TokenID(text)
	for _, i := range all {
		endsID := len(text) >= len(render.ShortID(i.ID)) && strings.HasSuffix(i.ID.String(), text)
		if endsID || isToken && i.ID == key {
			return i.ID, nil
		}
	}
	return "", fmt.Errorf("%q is not a valid token of this node", redact(text))
}

// redact truncates a token so that messages do not reveal it.
func redact(text string) string {
	const shown = 16
	if len(text) > shown {
		return text[:shown] + "..."
	}
	return text
}
