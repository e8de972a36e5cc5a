package api

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// JobSpec describes a job to submit. Set either Stages or, for a map-reduce job, Map, Reduce,
// Combine, Inputs and Partitions. The zero value of an optional field selects the default.
type JobSpec struct {
	Name    string       `json:"name,omitempty"`
	Stages  []StageSpec  `json:"stages,omitempty"` // the last stage produces the result
	Map     ProgramSpec  `json:"map,omitzero"`
	Reduce  *ProgramSpec `json:"reduce,omitempty"`
	Combine *ProgramSpec `json:"combine,omitempty"`
	// Inputs lists paths on this node or CIDs. A directory stands for every file below it, in byte
	// order of their paths.
	Inputs []string `json:"inputs,omitempty"`
	// Files lists paths on this node that are placed in each task's working directory.
	Files []string `json:"files,omitempty"`
	// FileSet is a stored directory whose entries are placed there too, for commands that are not resident.
	FileSet protocol.CID `json:"file_set,omitempty"`
	// Image is the root directory of the job's programs, which must all be commands that are not resident.
	// The mesh retains its layers like inputs.
	Image *Image `json:"image,omitempty"`
	// Content lists paths on this node or CIDs that the job's commands read by CID through their
	// node. The mesh retains them like inputs, but does not copy them into the tasks' directories.
	// The commands get MESHNODE_DIR, MESHNODE_NODE and MESHNODE_TASK_MEMORY, and one that prints
	// "reporter:unavailable:REASON" on standard error sends its task to another node.
	Content []string `json:"content,omitempty"`
	// Record is a path on this node or a CID: a file that describes the job to the program that
	// submits it. It is retained for as long as the result.
	Record string `json:"record,omitempty"`
	// Data lists paths on this node or CIDs of further inputs, which the job's commands read by CID like
	// its Content. Unlike that, they may be read in place or be spread. The Record must then be a path.
	// The node stores it with a further line for each entry, in order, which has the entry's CID.
	Data []string `json:"data,omitempty"`
	// Items declares that the tasks of the last stage share this many items, which the job's status
	// then counts; see protocol.ItemsOf.
	Items int `json:"items,omitempty"`
	// AsTheyAre turns off the decompression of files whose names end in .gz, .zst or .bz2.
	AsTheyAre bool `json:"as_they_are,omitempty"`
	// Whole makes Map read each file unmodified, in a task of its own. By default Map reads text;
	// see StageSpec.Text.
	Whole bool `json:"whole,omitempty"`
	// CSV has the same meaning as StageSpec.CSV.
	CSV bool `json:"csv,omitempty"`
	// Partitions is the number of reduce partitions. The default is 1.
	Partitions int `json:"partitions,omitempty"`
	// Split is the size of a split in bytes. The default depends on the inputs and the mesh.
	Split int64 `json:"split,omitempty"`
	// Timeout limits the run time of one task. The default is 1 hour.
	Timeout time.Duration `json:"timeout,omitempty"`
	// IdleTimeout fails a task whose command or wasm module goes this long without reading input
	// or writing to standard output or standard error. The default is no limit.
	IdleTimeout time.Duration `json:"idle_timeout,omitempty"`
	// Memory limits the memory of one task, in bytes. By default, a task may use what its node has,
	// and is retried with a larger reservation if the node runs out.
	Memory int64 `json:"memory,omitempty"`
	// LogLimit is the number of bytes kept of one task's log. The default is 1 MiB.
	LogLimit int64 `json:"log_limit,omitempty"`
	// Output limits the output of one task, in bytes. The default is 4 GiB.
	Output int64 `json:"output,omitempty"`
	// Copies is the replication factor. The default is 3.
	Copies int `json:"copies,omitempty"`
	// Mode determines what it means when one task produces two different results. Wasm programs
	// are strict by default, because they are deterministic. For other programs, only the
	// submitter knows whether they are.
	Mode   protocol.Mode   `json:"mode,omitempty"`
	Policy protocol.Policy `json:"policy,omitzero"`
	// Require restricts the nodes that may run the job's programs. Its field Mounts shows directories of
	// the shared tree to the job's commands.
	Require protocol.Require `json:"require,omitzero"`
	// Access gives a job of scripts a port or a shell, and names the other members that may enter it.
	Access protocol.Access `json:"access,omitzero"`
	// Ranks runs each script on several nodes at once. Require then applies to each of them.
	Ranks protocol.Ranks `json:"ranks,omitzero"`
	// Service keeps copies of a script with a port running.
	Service protocol.Service `json:"service,omitzero"`
	// Schedule gives the scripts their earliest start times. If it repeats, the job must have one script.
	Schedule protocol.Schedule `json:"schedule,omitzero"`
	// Env lists environment variables for the job's programs, as NAME=VALUE. Names that begin with
	// MESHNODE_ are reserved for the variables that the mesh sets. They are encrypted like SealedEnv.
	Env []string `json:"env,omitempty"`
	// Unsealed names those of Env that stay in clear text, because they say nothing about the user. A job that has only
	// such variables needs no key, and any member can retry it.
	Unsealed []string `json:"unsealed,omitempty"`
	// Secrets names secrets of this node, which the job's programs receive as environment variables.
	// They are encrypted to the live nodes that can run the job, and only those run its programs.
	Secrets []string `json:"secrets,omitempty"`
	// SealedEnv lists further variables, as NAME=VALUE, which Env and Secrets override. Only the machines of the job's
	// owner and the nodes that meet its requirements can decrypt them. Unless the job has Secrets, that includes nodes
	// that join later. Logs omit only the values that look like credentials.
	SealedEnv []string `json:"sealed_env,omitempty"`
	// ShareSealedEnv also encrypts the variables to every member that may submit jobs, so that each of them can retry the
	// job, and thereby read the variables. It has no effect if the job has Secrets or values that look like credentials.
	ShareSealedEnv bool `json:"share_sealed_env,omitempty"`
	// LeftOut names what the submitter has, and does not send. Every member can read it.
	LeftOut protocol.LeftOut `json:"left_out,omitempty"`
	// After lists jobs that must succeed before this one starts. If one of them fails, is cancelled or
	// has failed commands, this job fails.
	After []protocol.CID `json:"after,omitempty"`
	// Conditions, if set, says for each job of After how it must end instead. Only scripts can have them.
	Conditions []protocol.Condition `json:"conditions,omitempty"`
	// Overrides names the sent files that a script gets instead of the versions that the jobs of After have returned.
	Overrides protocol.Overrides `json:"overrides,omitempty"`
	// Fetched names the sent files that give way to the files and directories that the jobs of After have returned.
	Fetched protocol.Fetched `json:"fetched,omitempty"`
	// Expire limits the run time of the job. The default is 24 hours.
	Expire time.Duration `json:"expire,omitempty"`
	// Keep is how long the result is retained after that. The default is 7 days.
	Keep time.Duration `json:"keep,omitempty"`
	// Attached lets the job start before its inputs have been copied, which is much faster if they
	// are local. The submission may then return while the job still depends on this node and on the
	// input files; see JobStatus.Uncommitted. Appending to such a file, renaming it or removing it does
	// no harm, but overwriting it fails the job. In the socket API this is a query parameter.
	// A script starts early only if its file set and content are large, and mostly on this node alone.
	Attached bool `json:"-"`
}

// Programs returns pointers to all programs of the job.
func (s *JobSpec) Programs() []*ProgramSpec {
	var out []*ProgramSpec
	add := func(p *ProgramSpec) {
		if p != nil && (p.Kind != "" || p.Path != "") {
			out = append(out, p)
		}
	}
	add(&s.Map)
	add(s.Combine)
	add(s.Reduce)
	for i := range s.Stages {
		for j := range s.Stages[i].Steps {
			add(&s.Stages[i].Steps[j])
		}
		add(s.Stages[i].Combine)
	}
	return out
}

// AllInputs returns pointers to all nonempty input lists of the job.
func (s *JobSpec) AllInputs() []*[]string {
	var out []*[]string
	if len(s.Inputs) > 0 {
		out = append(out, &s.Inputs)
	}
	for i := range s.Stages {
		if len(s.Stages[i].Inputs) > 0 {
			out = append(out, &s.Stages[i].Inputs)
		}
	}
	if len(s.Data) > 0 {
		out = append(out, &s.Data)
	}
	return out
}
