package resolve

import (
	"context"
	"regexp"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// nameTimeout bounds the lookups for one text. After it, jobs keep their IDs.
const nameTimeout = time.Second

var (
	// jobMention matches a job's ID in a command or a sentence.
	jobMention = regexp.MustCompile(`\b(job(?: [a-z]+)?(?: -f)? )(bafy[a-z2-7]{55})\b`)
	// plainName matches a name that is easier to type than an ID, and needs no quotes.
	plainName = regexp.MustCompile(`^\w[\w.-]{0,39}$`)
)

// WithJobNames replaces the IDs of jobs in a text with their names, if those now mean the same jobs. A command
// that destroys a job keeps the ID, because the name may pass to a newer job. It also works after ctx is canceled.
func WithJobNames(ctx context.Context, c *localapi.Client, text string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), nameTimeout)
	defer cancel()
	words := map[string]string{}
	return jobMention.ReplaceAllStringFunc(text, func(mention string) string {
		parts := jobMention.FindStringSubmatch(mention)
		before, id := parts[1], parts[2]
		if before == "job cancel " || before == "job rm " {
			return mention
		}
		if words[id] == "" {
			words[id] = nameOrID(ctx, c, id)
		}
		return before + words[id]
	})
}

func nameOrID(ctx context.Context, c *localapi.Client, id string) string {
	job, err := protocol.ParseCID(id)
	if err != nil {
		return id
	}
	st, err := c.JobStatus(ctx, job)
	if err != nil || !plainName.MatchString(st.Name) {
		return id
	}
	// No job command refuses a name that this use accepts.
	found, err := route.ResolveJob.Call(ctx, c, route.JobName{Job: st.Name, Use: string(api.UseDepend)})
	if err != nil || found.Job != job {
		return id
	}
	return st.Name
}
