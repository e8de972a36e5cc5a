// Package consensus makes all decisions about a register: how a replica votes, how a client reads,
// swaps and deletes, and how the replicas are replaced.
//
// A register lives through epochs. Each is a CASPaxos register ([scheduler.Access]) of its own, with
// the fixed replicas of a [Config]. A move to the next epoch has four steps:
//
//  1. Reserve: each newcomer creates an idle record, and returns its seat.
//  2. Seal: a write in the old epoch replaces the entry with one that names the next Config. No
//     proposer changes a sealed entry, so Paxos decides on one successor and on the final value.
//  3. Install: the next replicas store that value. The epoch serves once a majority of them has.
//  4. Retire: the old replicas then drop the value, and keep only the Config, to redirect clients.
//
// These invariants make the register linearizable across epochs:
//
//   - An epoch is installed only after its seal was chosen, and starts from the sealed value.
//   - A majority of a sealed epoch holds the seal or a later Config until the register is deleted.
//     A stale replica is therefore never part of a quorum that serves.
//   - A record's epoch never decreases, and a record that was removed never votes again, because a
//     new one gets another seat.
//
// The package is pure: its machines take the time and responses, and return requests. They are not
// safe for concurrent use.
package consensus
