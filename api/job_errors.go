package api

import "errors"

// Errors of operations on jobs.
var (
	// ErrUnknownJob reports that no reachable live member knows the job.
	ErrUnknownJob = errors.New("unknown job")
	// ErrUnknownTask reports that the job has no such task.
	ErrUnknownTask = errors.New("unknown task")
	// ErrNotFinished reports that the job has no result yet.
	ErrNotFinished = errors.New("the job has no result yet")
	// ErrJobFailed reports that the job ended without a result.
	ErrJobFailed = errors.New("the job ended without a result")
	// ErrEnded reports that the job has ended and can no longer be changed.
	ErrEnded = errors.New("the job has ended already")
	// ErrNotSubmitter reports that this node may not act for the job's owner, and lacks the admin role.
	ErrNotSubmitter = errors.New("only the job's owner or an admin may do this")
	// ErrNoCapableNode reports that no live node can run one of the job's programs.
	ErrNoCapableNode = errors.New("no live node can run this program")
	// ErrOldMembers reports that a job uses a feature that all storing members must know, and some do not.
	ErrOldMembers = errors.New("a member runs an earlier release")
)
