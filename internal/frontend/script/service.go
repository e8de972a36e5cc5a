package script

import "github.com/meshnode/meshnode/internal/core/task/shellcmd"

// tasks returns the number of the job's commands.
func (o *Options) tasks() int { return max(1, len(o.Array.Indexes), o.Spec.Service.Tasks()) }

// dropReplicaReturns removes the returns that a project or a Slurm script implies, because a replica has none.
func dropReplicaReturns(o *Options) {
	if o.Spec.Kind().Traits().Replicas {
		o.Returns = nil
	}
}

// numberReplica gives the i-th task of a service the number that selects it, like an index.
func (o *Options) numberReplica(e *shellcmd.Command, i int) {
	if o.Spec.Kind().Traits().Replicas {
		e.Seq = i
	}
}
