package result

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// FindSuccess returns the success in a job's conflict that a text means: the name or the ID of its node, or its root.
func FindSuccess(st api.JobStatus, text string, names render.Names) (protocol.Success, error) {
	var found []protocol.Success
	var all []string
	for _, s := range st.Conflict {
		if render.MeansNode(text, s.Node, names[s.Node]) || text == s.Root.String() {
			found = append(found, s)
		}
		all = append(all, fmt.Sprintf("%s on %s", s.Root, names.Of(s.Node)))
	}
	if len(found) == 1 {
		return found[0], nil
	}
	return protocol.Success{}, cause.WithHint(fmt.Errorf("--node %q matches %d of the job's results", text, len(found)),
		"give the node or the CID of one: "+strings.Join(all, ", "))
}

// collectSuccess writes the result that o.Node has of a job in conflict.
func (o Output) collectSuccess(ctx context.Context, c *localapi.Client, st api.JobStatus, stdout, stderr io.Writer) error {
	s, err := FindSuccess(st, o.Node, render.FetchNames(ctx, c))
	if err != nil {
		return err
	}
	fmt.Fprintf(stderr, "meshnode: note: this result does not count unless you choose it with: meshnode job choose %s --node %s\n",
		st.Job, render.ShortID(s.Node))
	cat := func(w io.Writer) error { return c.Cat(ctx, s.Root, w) }

	switch {
	case st.Commands:
		inputs := Inputs(c, st.Job)
		r := &reportReader{commands: st.Parts, isRetry: st.RetryOf.Defined()}
		r.sentTo = func(index int) receive.Sent {
			return receive.Sent{Job: st.Job, Task: dirrecord.NoTask, Inputs: inputs.Task(ctx, protocol.Key{Index: index}.String())}
		}
		if err := o.readReports(ctx, c, st, r, s.Root, stdout, stderr); err != nil {
			return err
		}
		return r.summarize(st, stderr)
	case HasValue(st) && o.Path == "":
		var encoded bytes.Buffer
		if err := cat(&encoded); err != nil {
			return err
		}
		return showValue(stdout, encoded.Bytes())
	}
	return o.writePieces(ctx, stdout, func(open openFunc) error {
		w, err := open(0)
		if err != nil {
			return err
		}
		return cat(w)
	})
}
