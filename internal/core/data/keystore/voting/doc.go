// Package voting makes all decisions about the keys of a region: how they are read and written, who holds them, and
// how the holders change.
//
// One to five voters each hold every key. No voter leads. A [Config] names the voters of one [Epoch].
//
//   - An operation names its epoch, and needs every voter (operation.go). Any one voter therefore has every
//     acknowledged write, and dropping a voter copies nothing.
//   - A majority of the voters chooses the next epoch (move.go). It keeps a voter that has the keys, and adds at most
//     one newcomer, which replaces its copy before it votes (copy.go).
//   - A founding starts over without a majority (founding.go). It fences every member that could have the keys, and
//     makes the one with the newest copy the only voter.
//
// These invariants make each key linearizable:
//
//   - A voter responds only with what it has flushed, and only in the epoch that it has installed.
//   - Each epoch keeps a voter of the previous one. Once that voter has learned of it, no operation can complete in
//     the previous epoch.
//   - A store that may have lost writes gets a new seat, and a vote belongs to a seat.
//
// A [Voter] is what a node stores and serves. A [Node] runs the operations and the upkeep. It reaches the network and
// the clock only through a [World], and starts no goroutine, so a simulation can replay any run from its seed.
package voting
