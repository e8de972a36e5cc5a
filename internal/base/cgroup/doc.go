// Package cgroup reads the limits of this process's control group, and gives scripts groups of their own.
//
// [OwnLimits] understands versions 1 and 2. [Delegated] needs version 2, and builds this tree:
//
//	meshnode.service     the delegated group, which has no processes of its own
//	├── node             the node, its subprocesses, and tasks other than scripts
//	└── scripts          leaves the node a share of the service's processes
//	    └── RANDOM       a [Group]: one run of a script, a replica or a rank
//
// Systems other than Linux lack the files, and so have neither limits nor groups. All values are
// immutable, and everything except [Group.Start] is safe for concurrent use.
package cgroup
