// Package ranks runs a script on several nodes at once, from its seats to its one result; see protocol.Ranks.
//
// To the job protocol, the script is one task of the first rank's node. That node is the leader (leader.go). It
// keeps a resumable stream to each of the other nodes, whose seats last as long as that stream (seat.go). For each
// attempt, every node prepares its rank as it would any script, waits until all are ready, and sends the rank's
// report to the leader (rank.go). The leader decides how the attempt ends (attempt.go), and merges the reports
// (output.go, files.go, outcome.go).
//
// A rank's node takes the script, its files and its limits from the signed manifest. From the leader it takes only
// the list of nodes, the checkpoint, when to store its part of the next (checkpoint.go), and when to start and stop.
//
// A [Service] is safe for concurrent use.
package ranks
