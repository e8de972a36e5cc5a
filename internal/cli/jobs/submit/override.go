package submit

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Override returns job with the fields that are set in flags replaced.
func Override(job, flags api.JobSpec) api.JobSpec {
	job.Name = cmp.Or(flags.Name, job.Name)
	job.Split = cmp.Or(flags.Split, job.Split)
	job.Timeout = cmp.Or(flags.Timeout, job.Timeout)
	job.Memory = cmp.Or(flags.Memory, job.Memory)
	job.LogLimit = cmp.Or(flags.LogLimit, job.LogLimit)
	job.Output = cmp.Or(flags.Output, job.Output)
	job.Copies = cmp.Or(flags.Copies, job.Copies)
	job.Mode = cmp.Or(flags.Mode, job.Mode)
	job.Expire = cmp.Or(flags.Expire, job.Expire)
	job.Keep = cmp.Or(flags.Keep, job.Keep)
	job.Policy.Strategy = cmp.Or(flags.Policy.Strategy, job.Policy.Strategy)
	job.Policy.Retries = cmp.Or(flags.Policy.Retries, job.Policy.Retries)
	job.Policy.Memo = cmp.Or(flags.Policy.Memo, job.Policy.Memo)
	if flags.Policy.KeepGoing {
		job.Policy.KeepGoing = true
		job.Stages = slices.Clone(job.Stages)
		for i, s := range job.Stages { // so that a bad file does not fail others
			job.Stages[i].Apart = s.Apart || len(s.Inputs) > 0 && s.Sample == 0
		}
	}
	if flags.Policy.Verifies() {
		job.Policy.Verify, job.Policy.SpotCheck = flags.Policy.Verify, flags.Policy.SpotCheck
	}
	job.Secrets = append(job.Secrets, flags.Secrets...)
	if flags.Policy.Queue != "" {
		job.Policy.Queue, job.Policy.Priority = flags.Policy.Queue, flags.Policy.Priority
	}
	job.Require.Cores = cmp.Or(flags.Require.Cores, job.Require.Cores)
	job.Require.Network = cmp.Or(flags.Require.Network, job.Require.Network)
	job.Require.Memory = cmp.Or(flags.Require.Memory, job.Require.Memory)
	job.Require.MilliGPUs = cmp.Or(flags.Require.MilliGPUs, job.Require.MilliGPUs)
	job.Require.GPUMemory = cmp.Or(flags.Require.GPUMemory, job.Require.GPUMemory)
	job.Require.Resources = addNamed(job.Require.Resources, flags.Require.Resources, func(a protocol.Amount) string { return a.Name })
	job.Require.Mounts = addNamed(job.Require.Mounts, flags.Require.Mounts, func(m protocol.Mount) string { return m.Target })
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

// addNamed appends more to list, replacing items with the same name.
func addNamed[T any](list, more []T, name func(T) string) []T {
	for _, m := range more {
		list = slices.DeleteFunc(list, func(l T) bool { return name(l) == name(m) })
	}
	return append(list, more...)
}
