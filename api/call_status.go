package api

import "encoding/json"

// CallStatus describes a job that Submit or SubmitAll of package call has made. The latter has only a key.
type CallStatus struct {
	Key string `json:"key,omitempty"`
	// Item and Value are for people: what JSON cannot hold is replaced. Each is left out beyond 64 KiB, and in a list
	// beyond 1 KiB.
	Item  json.RawMessage `json:"item,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
}
