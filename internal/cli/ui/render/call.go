package render

import (
	"encoding/json"

	"github.com/charmbracelet/x/ansi"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// The columns to which a table and a status cut a call's key, item or value. JSON has all of them.
const (
	maxCallInTable  = 40
	maxCallInStatus = 200
)

// JobTitle returns a job's name for a table. That of a durable call is followed by its key or else its item, because the
// calls of a function would all look alike.
func JobTitle(st api.JobStatus) string {
	switch c := st.Call; {
	case c != nil && c.Key != "":
		return OrDash(st.Name) + " " + cutCallText(c.Key, maxCallInTable)
	case c != nil && c.Item != nil:
		return OrDash(st.Name) + " " + cutCallText(string(c.Item), maxCallInTable)
	}
	return OrDash(st.Name)
}

// CallFacts returns the rows of a durable call, or none for another job.
func CallFacts(st api.JobStatus) (rows Facts) {
	c := st.Call
	if c == nil {
		return nil
	}
	add := func(label string, text json.RawMessage) { rows.Add(label, cutCallText(string(text), maxCallInStatus)) }
	rows.Add("key", cutCallText(c.Key, maxCallInStatus))
	add("item", c.Item)
	add("value", c.Value)
	return rows
}

func cutCallText(text string, columns int) string {
	return ansi.Truncate(termtext.Printable(text), columns, "...")
}
