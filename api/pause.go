package api

import "time"

// Pause describes why a node accepts no work. Both reasons may apply at once.
type Pause struct {
	// Requested reports that the node's owner paused it.
	Requested bool `json:"requested"`
	// Until is when a requested pause ends. It is nil for one that lasts until the node is resumed.
	Until *time.Time `json:"until"`
	// Busy says why a node that works only on an idle machine is waiting, or is empty.
	Busy string `json:"busy"`
}

// String says how long the pause lasts and why.
func (p Pause) String() string {
	text := "until it is resumed"
	switch {
	case !p.Requested:
		return "because " + p.Busy
	case p.Until != nil:
		text = "until " + p.Until.Local().Format(time.DateTime)
	}
	if p.Busy != "" {
		text += ", and because " + p.Busy
	}
	return text
}
