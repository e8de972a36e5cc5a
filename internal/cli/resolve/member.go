package resolve

import (
	"errors"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/node"
)

// Member resolves a name, an ID or the end of an ID to exactly one member.
func Member(text string, all []node.Admission, known render.Names) (peer.ID, error) {
	var found []peer.ID
	for _, m := range all {
		id := m.ID.String()
		if id == text {
			return m.ID, nil
		}
		name := known[m.ID]
		if m.Removed != nil {
			name = "" // another member may use the name now
		}
		if name == text || len(text) >= len(render.ShortID(m.ID)) && strings.HasSuffix(id, text) {
			found = append(found, m.ID)
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("no member has the name or ID %q", text)
	case 1:
		return found[0], nil
	}
	return "", errors.New("several members are named " + text + "; use one of these IDs: " + strings.Join(render.Map(found, peer.ID.String), ", "))
}

// Invitation resolves a token, its ID or the end of its ID to the full ID.
func Invitation(text string, all []node.Invitation) (peer.ID, error) {
	key, is := node.TokenID(text)
	for _, i := range all {
		if id := i.ID.String(); is && i.ID == key || len(text) >= len(render.ShortID(i.ID)) && strings.HasSuffix(id, text) {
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
