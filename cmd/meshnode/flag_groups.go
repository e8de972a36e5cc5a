package main

import "github.com/meshnode/meshnode/internal/cli/ui/help"

// This file arranges the flags of the commands that have many. The common ones come first.

// Each, submit and shell list the flags that they share under the same headings.
const commonTaskFlags = "file return project python-env image on cpus gpus memory timeout retries"

var (
	taskEnvironment = help.Group{Title: "Environment", Names: "env secret network mount workdir extra-env entrypoint pull-again instance-role"}
	taskResources   = help.Group{Title: "More resources", Names: "gpu-memory resource require"}
	taskLimits      = help.Group{Title: "Limits", Names: "grace output-limit log-limit expire allow-large"}
	taskAccess      = help.Group{Title: "Ports and access", Names: "port share share-shell"}
)

var eachGroups = []help.Group{
	{Title: "Common flags", Names: "jobs keep-order tag progress " + commonTaskFlags},
	taskEnvironment,
	taskResources,
	{Title: "Arguments", Names: "arg-file null delimiter colsep header trim no-run-if-empty link replace quote"},
	{Title: "Several arguments for one command", Names: "max-args max-replace-args max-lines multiple context-replace xargs"},
	{Title: "Blocks of one large input", Names: "pipe pipepart block recstart recend"},
	{Title: "Files of one command", Names: "transfer transferfile trc"},
	{Title: "Output", Names: "tagstring show-command verbose results"},
	{Title: "Failures", Names: "joblog resume resume-failed halt once speculate verify spot-check"},
	{Title: "On every node", Names: "onall nonall"},
	taskLimits,
	{Title: "The job", Names: "name detach wait json dry-run priority delay shell safe"},
	{Title: "For scripts written for GNU parallel", Names: "basefile max-procs wd eta bar line-buffer ungroup group cleanup will-cite"},
}

var submitGroups = []help.Group{
	{Title: "Common flags", Names: "wait name " + commonTaskFlags + " checkpoint stdin"},
	taskEnvironment,
	taskResources,
	{Title: "Arrays and dependencies", Names: "array jobs after after-any after-failure"},
	{Title: "Schedules", Names: "begin cron timezone keep-runs"},
	{Title: "On several nodes", Names: "nodes first-only host-network"},
	taskAccess,
	{Title: "Services", Names: "replicas ready sticky update startup per-replica idle"},
	taskLimits,
	{Title: "The job", Names: "detach json dry-run priority preemptible strict safe"},
}

var shellGroups = []help.Group{
	{Title: "Common flags", Names: commonTaskFlags},
	taskEnvironment,
	taskResources,
	taskAccess,
	taskLimits,
	{Title: "The job", Names: "name priority"},
}

// nodeGroups returns the groups of start and service install. The argument own has the flags that
// only one of them has.
func nodeGroups(own string) []help.Group {
	return []help.Group{
		{Title: "Common flags", Names: own + " sandbox allow-exec join name when-idle portable"},
		{Title: "What the node offers", Names: "slots task-memory task-disk store-quota spread-above label resource"},
		{Title: "What commands may do", Names: "sandbox-network sandbox-read sandbox-write no-access"},
		{Title: "Network", Names: "join-file region listen announce bootstrap mdns no-nat no-relay"},
		{Title: "Servers", Names: "forward gateway ipfs-swarm-key ipfs-listen"},
		{Title: "The process", Names: "on-event log-level log-file start-timeout stop-timeout"},
	}
}

// dataflowGroups returns the groups of run, sort and join: those of the command, and then those of
// the flags of a submission.
func dataflowGroups(own ...help.Group) []help.Group {
	return append(own,
		help.Group{Title: "The job", Names: "name detach json safe copies expire keep instance-role"},
		help.Group{Title: "Resources", Names: "cpus gpus gpu-memory memory resource require network"},
		help.Group{Title: "Limits", Names: "split timeout output-limit log-limit"},
		help.Group{Title: "Scheduling and failures", Names: "priority policy strategy retries verify spot-check mode"},
	)
}

var runGroups = dataflowGroups(
	help.Group{Title: "Common flags", Names: "map reduce in out file python-env dry-run"},
	help.Group{Title: "Inputs", Names: "whole csv no-unpack keep-going"},
	help.Group{Title: "Programs", Names: "job graph combine partitions env secret mount memo"},
)

var sortGroups = dataflowGroups(
	help.Group{Title: "Common flags", Names: "out key field-separator csv numeric-sort reverse unique"},
	help.Group{Title: "Order", Names: "general-numeric-sort human-numeric-sort version-sort stable " +
		"ignore-leading-blanks ignore-case dictionary-order ignore-nonprinting"},
	help.Group{Title: "Input and output", Names: "partitions zero-terminated record-size check check-quiet"},
	help.Group{Title: "For scripts written for GNU sort", Names: "merge buffer-size temporary-directory parallel"},
)

var joinGroups = dataflowGroups(
	help.Group{Title: "Common flags", Names: "out first-field second-field field field-separator csv by header all only"},
	help.Group{Title: "Input and output", Names: "form empty ignore-case zero-terminated nocheck-order partitions broadcast"},
)
