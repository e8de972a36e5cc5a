package webui

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/termtext"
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
		part.Text = plainPart(part.Text)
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

// plainPart is like termtext.Plain, but keeps the carriage returns with which a progress bar redraws a line that spans
// parts: one at the start if the part replaces an unfinished line, and one at the end if the next part does.
func plainPart(text string) string {
	plain := termtext.Plain(text)
	firstLine, _, _ := strings.Cut(text, "\n")
	if strings.Contains(strings.TrimRight(firstLine, "\r"), "\r") {
		plain = "\r" + plain
	}
	if strings.HasSuffix(text, "\r") {
		plain += "\r"
	}
	return plain
}
