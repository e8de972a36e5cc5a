// @ts-check
// The shapes of the server's responses, as far as the type-checked scripts use them. This module
// has no code, and the page never loads it.

/**
 * @typedef {object} Pool An open call session; see api.Pool.
 * @property {string} id
 * @property {string} name
 * @property {string} node
 * @property {string} started
 * @property {number} workers
 * @property {number} done
 * @property {number} pending
 * @property {number} total 0 if it is unknown
 * @property {number} [failed]
 * @property {string} [error]
 * @property {string} [ended]
 */

/**
 * @typedef {object} Usage The measured load of a machine; see api.Usage.
 * @property {string} node
 * @property {number} cpus
 * @property {number} cpu from 0 to 1
 * @property {number} memory
 * @property {number} memory_used
 */

/**
 * @typedef {object} Failure A failed command; see api.CommandFailure.
 * @property {string} task
 * @property {string} worker
 * @property {string} args
 * @property {string} command
 * @property {string} reason
 * @property {string} stderr
 * @property {string} [log]
 * @property {boolean} [names_node]
 */

/**
 * @typedef {object} GPU A device and the part of it that tasks have reserved; see api.GPU.
 * @property {string} id
 * @property {string} name
 * @property {number} memory
 * @property {number} milli_used
 * @property {number} memory_used
 */

/**
 * @typedef {object} Peer A member of the mesh; see api.Peer.
 * @property {string} id
 * @property {GPU[] | null} [gpus]
 * @property {{name: string, total: number, used: number}[] | null} [resources]
 */

/**
 * @typedef {object} Job The status of a job; see api.JobStatus.
 * @property {string} job
 * @property {string} state
 * @property {string} error
 * @property {string} submitter
 * @property {string} [person]
 * @property {{script?: boolean}} policy
 * @property {string} waiting
 * @property {string} [cause]
 * @property {number} running
 * @property {number} queued
 * @property {number} total
 * @property {number} done
 * @property {number} [place]
 * @property {object} [service]
 * @property {boolean} commands
 * @property {number} parts
 * @property {number} commands_done
 * @property {number} commands_failed
 * @property {number} [items]
 * @property {string | null} started
 * @property {string | null} finished
 * @property {string[]} [nodes]
 * @property {{nodes: number}} [ranks]
 * @property {Require} [require]
 * @property {{reference?: string}} [image]
 * @property {string} [retry_of]
 * @property {{cron?: string, next?: string, skipped: number, latest_failed: boolean}} [schedule]
 */

/**
 * @typedef {object} Forward A way into a running job; see overview.Forward.
 * @property {number} port 0 if it is unknown
 * @property {boolean} listening
 * @property {string} command empty if the job is not shared with this member
 */

/**
 * @typedef {object} Mesh The overview; see meshView.
 * @property {Record<string, Forward[]> | null} forwards by job
 * @property {Record<string, Attempt[] | null>} attempts by job
 * @property {Record<string, Script | undefined>} scripts by job
 * @property {Record<string, string>} words the state for people, by job
 */

/**
 * @typedef {object} Script A job that is a single script; see scriptView.
 * @property {string} phase empty once the job has ended
 * @property {string} last_line
 * @property {boolean} has_checkpoint
 * @property {string} [saved]
 */

/**
 * @typedef {object} Require What each task needs from its node; see protocol.Require.
 * @property {number} [cores]
 * @property {number} [memory]
 * @property {number} [milli_gpus]
 * @property {number} [gpu_memory]
 * @property {{name: string, n: number}[]} [resources]
 * @property {string[]} [labels]
 * @property {string[]} [nodes]
 */

/** @typedef {{name: string, size: number, picture?: string, text?: string}} ReturnedFile See fileView. */

/**
 * @typedef {object} Recap What a script has run and returned; see recapView.
 * @property {{command: string, project: string, commit: string, has_changes: boolean, environment: string}} setup
 * @property {ReturnedFile[] | null} files
 * @property {boolean} is_cut
 * @property {boolean} is_stopped
 * @property {string} files_error
 */

/**
 * @typedef {object} Found The result of a search; see searchView.
 * @property {Job[]} jobs
 * @property {number} more
 * @property {number} unsearched
 * @property {Record<string, Script | undefined>} scripts by job
 * @property {Record<string, string>} words the state for people, by job
 */

/** @typedef {{cpu: number, memory: number, gpu: number, gpu_memory: number}} UsagePoint See api.UsagePoint. */

/**
 * @typedef {object} JobUsage What a job has used over time; see api.JobUsage.
 * @property {string} start
 * @property {string} end
 * @property {number} step_ns
 * @property {UsagePoint[]} points
 * @property {boolean} gpus
 * @property {string[]} nodes
 */

/**
 * @typedef {object} RankLink A relayed or slow link between two ranks; see api.RankLink.
 * @property {number} from
 * @property {number} to
 * @property {boolean} [relayed]
 * @property {number} [round_trip_ns]
 */

/**
 * @typedef {object} Attempt A script that runs on several nodes; see api.Attempt.
 * @property {string} task
 * @property {{rank: number, node: string, host?: string, state: string}[]} ranks
 * @property {RankLink[] | null} [links]
 */

/**
 * @typedef {object} Names Looks up the names of nodes.
 * @property {(id: string) => string} short
 * @property {(text: string) => string} in replaces the IDs in a text
 */

/** @typedef {ReturnType<typeof import('./dom.js').h>} Described An element that render creates. */

export {};
