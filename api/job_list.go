package api

// JobList is a list of jobs, with the number of places that may hold others.
type JobList struct {
	Jobs []JobStatus `json:"jobs"` // newest first
	// Offline and Silent count the members of this region that were not asked because they are offline,
	// and those that did not answer in time.
	Offline int `json:"offline"`
	Silent  int `json:"silent"`
	// SilentRegions counts the other regions that did not answer.
	SilentRegions int `json:"silent_regions"`
}
