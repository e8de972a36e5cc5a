package webui

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/sse"
	"github.com/meshnode/meshnode/protocol"
)

// followLogs streams the standard error of a job's tasks until the job ends or the browser
// disconnects.
func (s *server) followLogs(w http.ResponseWriter, r *http.Request) {
	id, err := protocol.ParseCID(r.PathValue("job"))
	if err != nil {
		writeError(w, http.StatusBadRequest, err.Error())
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	events, began := sse.NewWriter(w), false
	_, err = s.node.FollowLogs(ctx, id, func(part api.LogPart) error {
		began = true
		b, err := json.Marshal(part)
		if err != nil {
			return err
		}
		return events.Send(b)
	})
	if err != nil && !began {
		fail(w, err)
		return
	}
	_ = events.Begin() // sends the header if the job logged nothing
}
