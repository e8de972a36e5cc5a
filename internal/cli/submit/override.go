package submit

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Override returns job with the fields that are set in flags replaced.
func Override(job, flags api.JobSpec) api.JobSpec {
	overrideField(&job.Name, flags.Name)
	overrideField(&job.Split, flags.Split)
	overrideField(&job.Timeout, flags.Timeout)
	overrideField(&job.Memory, flags.Memory)
	overrideField(&job.LogLimit, flags.LogLimit)
	overrideField(&job.Output, flags.Output)
	overrideField(&job.Copies, flags.Copies)
	overrideField(&job.Mode, flags.Mode)
	overrideField(&job.Expire, flags.Expire)
	overrideField(&job.Keep, flags.Keep)
	overrideField(&job.Policy.Strategy, flags.Policy.Strategy)
	overrideField(&job.Policy.Retries, flags.Policy.Retries)
	overrideField(&job.Policy.Memo, flags.Policy.Memo)
	if flags.Policy.Verifies() {
		job.Policy.Verify, job.Policy.SpotCheck = flags.Policy.Verify, flags.Policy.SpotCheck
	}
	job.Secrets = append(job.Secrets, flags.Secrets...)
	if flags.Policy.Queue != "" {
		job.Policy.Queue, job.Policy.Priority = flags.Policy.Queue, flags.Policy.Priority
	}
	overrideField(&job.Require.Cores, flags.Require.Cores)
	overrideField(&job.Require.Network, flags.Require.Network)
	overrideField(&job.Require.Memory, flags.Require.Memory)
	overrideField(&job.Require.MilliGPUs, flags.Require.MilliGPUs)
	overrideField(&job.Require.GPUMemory, flags.Require.GPUMemory)
	job.Require.Resources = addNamed(job.Require.Resources, flags.Require.Resources, func(a protocol.Amount) string { return a.Name })
	if len(flags.Require.Nodes) > 0 {
		job.Require.Nodes = flags.Require.Nodes
	}
	for _, l := range flags.Require.Labels {
		if !slices.Contains(job.Require.Labels, l) {
			job.Require.Labels = append(job.Require.Labels, l)
		}
	}
	job.Env = addNamed(job.Env, flags.Env, func(e string) string { name, _, _ := strings.Cut(e, "="); return name })
	job.Files = addNamed(job.Files, flags.Files, filepath.Base)
	return job
}

// overrideField sets *to to given unless given is the zero value.
func overrideField[T comparable](to *T, given T) {
	var none T
	if given != none {
		*to = given
	}
}

// addNamed appends more to list, replacing items with the same name.
func addNamed[T any](list, more []T, name func(T) string) []T {
	for _, m := range more {
		list = slices.DeleteFunc(list, func(l T) bool { return name(l) == name(m) })
	}
	return append(list, more...)
}
