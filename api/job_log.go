package api

import (
	"encoding/json"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// LogEntry is the log of one run of a task.
type LogEntry struct {
	Task   string        `json:"task"` // stage/index
	Stage  string        `json:"stage"`
	Worker peer.ID       `json:"worker"`
	Took   time.Duration `json:"took_ns"`
	Failed string        `json:"failed"` // why the run failed, if it did
	Log    string        `json:"log"`    // standard error, or its tail if the run failed
	// CommandsFailed counts the run's failed commands in a job of "meshnode each". Log has the
	// details.
	CommandsFailed int `json:"commands_failed"`
	// Unavailable means that the run failed because its node cannot run the job at all.
	Unavailable bool `json:"unavailable,omitempty"`
	// Interrupted says why the run was stopped before its program had ended.
	Interrupted string `json:"interrupted,omitempty"`
	// Discarded means that the run does not count, because another run of its task was preferred.
	Discarded bool `json:"discarded,omitempty"`
	// Running means that the run has not ended. Log then has only its latest lines.
	Running bool `json:"running,omitempty"`
	// PeakMemory and CPUTime are what a script has used. The time leaves out processes that it did not wait for.
	PeakMemory int64         `json:"peak_memory,omitempty"`
	CPUTime    time.Duration `json:"cpu_time_ns,omitempty"`
}

// LogPart is a chunk of the live log of one run of a task.
type LogPart struct {
	Task   string  `json:"task"` // stage/index
	Stage  string  `json:"stage"`
	Worker peer.ID `json:"worker"`
	// Text holds complete lines of standard error, unless the run has ended or a line is long.
	Text  string `json:"text"`
	Ended bool   `json:"ended"` // this is the run's last part
	// Took and Failed are set once the run has ended. They hold its duration and, if it failed,
	// the reason.
	Took   time.Duration `json:"took_ns"`
	Failed string        `json:"failed"`
	// Discarded is as in LogEntry. It is never set for a run that was followed live.
	Discarded bool `json:"discarded,omitempty"`
}

type plainPart LogPart

type jsonPart struct {
	plainPart
	Worker *peer.ID `json:"worker,omitempty"`
}

// MarshalJSON encodes p with its worker as a string, and omits an empty worker.
func (p LogPart) MarshalJSON() ([]byte, error) {
	return json.Marshal(jsonPart{plainPart(p), optionalID(p.Worker)})
}

// UnmarshalJSON reverses MarshalJSON.
func (p *LogPart) UnmarshalJSON(b []byte) error {
	var in jsonPart
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*p = LogPart(in.plainPart)
	if in.Worker != nil {
		p.Worker = *in.Worker
	}
	return nil
}

type plainEntry LogEntry

type jsonEntry struct {
	plainEntry
	Worker *peer.ID `json:"worker,omitempty"`
}

// MarshalJSON encodes e with its worker as a string, and omits an empty worker.
func (e LogEntry) MarshalJSON() ([]byte, error) {
	return json.Marshal(jsonEntry{plainEntry(e), optionalID(e.Worker)})
}

// UnmarshalJSON reverses MarshalJSON.
func (e *LogEntry) UnmarshalJSON(b []byte) error {
	var in jsonEntry
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*e = LogEntry(in.plainEntry)
	if in.Worker != nil {
		e.Worker = *in.Worker
	}
	return nil
}
