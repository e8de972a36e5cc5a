package api

import "time"

// SecretInfo describes a stored secret. No API returns a secret's value.
type SecretInfo struct {
	Name    string    `json:"name"`
	Updated time.Time `json:"updated"`
}
