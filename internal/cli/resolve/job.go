package resolve

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// shortJobID is the length of the ID suffix that top and the web page show.
const shortJobID = 8

// Job resolves text to exactly one job. It accepts an ID, a prefix of one, the suffix that top
// and the web page show, or a name.
func Job(ctx context.Context, c *localapi.Client, text string) (protocol.CID, error) {
	if job, err := protocol.ParseCID(text); err == nil {
		return job, nil
	}
	jobs, err := c.Jobs(ctx)
	if err != nil {
		return "", err
	}
	var found []protocol.CID
	end := strings.TrimLeft(text, ".…")
	for _, st := range jobs {
		id := st.Job.String()
		if text != "" && (st.Name == text || strings.HasPrefix(id, text) || len(end) >= shortJobID && strings.HasSuffix(id, end)) {
			found = append(found, st.Job)
		}
	}
	switch len(found) {
	case 0:
		if st, err := c.Status(ctx); err == nil && st.Away > 0 {
			return "", fmt.Errorf("%q matches no job's ID or name on the live nodes; offline nodes (%d) may have it", text, st.Away)
		}
		return "", fmt.Errorf("%q matches no job's ID or name", text)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%q matches %d jobs; the newest is %s", text, len(found), found[0]) // the list is sorted
}
