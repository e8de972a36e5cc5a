package script

import "errors"

// tasks returns the number of the job's commands.
func (o Options) tasks() int { return max(1, len(o.Array.Indexes), o.Spec.Service.Tasks()) }

// prepareService removes the returns that a project or a Slurm script implies, because a replica has none.
func prepareService(o *Options) error {
	if o.Spec.Service.IsZero() {
		return nil
	}
	if len(o.Array.Indexes) > 0 {
		return errors.New("a service cannot be an array; remove the script's --array, or --replicas")
	}
	o.Returns = nil
	return nil
}
