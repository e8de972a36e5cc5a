package webui

import (
	"net/http"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// maxSearched bounds the jobs whose names one search reads.
const maxSearched = 2000

// searchView is the response of /api/jobs.
type searchView struct {
	Jobs       []api.JobStatus        `json:"jobs"`
	More       int                    `json:"more"`       // matching jobs that are omitted
	Unsearched int                    `json:"unsearched"` // older jobs of the state
	Scripts    map[string]*scriptView `json:"scripts"`
	Words      map[string]string      `json:"words"`
}

// search lists the jobs of a state whose name, owner or ID contains a text. Both are optional.
func (s *server) search(r *http.Request) (any, error) {
	q := api.JobQuery{Limit: maxSearched, AllOpen: true, SkipBacklog: true}
	q.States = strings.Fields(r.URL.Query().Get("state"))
	list, err := s.node.FindJobs(r.Context(), q)
	if err != nil {
		return nil, err
	}

	v := searchView{Jobs: []api.JobStatus{}, Unsearched: list.Older}
	text := strings.ToLower(strings.TrimSpace(r.URL.Query().Get("text")))
	for _, j := range list.Jobs {
		switch {
		case !matches(j, text):
		case len(v.Jobs) < maxJobs:
			v.Jobs = append(v.Jobs, displayed(j))
		default:
			v.More++
		}
	}
	v.Scripts = s.scripts(r.Context(), v.Jobs)
	v.Words = stateWords(v.Jobs)
	return v, nil
}

// minIDPart is the shortest text that is compared with IDs. A shorter one would match them by chance.
const minIDPart = 6

func matches(j api.JobStatus, text string) bool {
	if len(text) >= minIDPart && strings.Contains(j.Job.String(), text) {
		return true
	}
	return strings.Contains(strings.ToLower(j.Name+"\n"+j.Person), text)
}
