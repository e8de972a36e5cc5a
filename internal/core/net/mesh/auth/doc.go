// Package auth decides who belongs to a mesh.
//
// [LoadIdentity] loads or creates this node's key and certificate chain. The [Roster] holds the
// verified chains of all known members and the signed revocations. A [Gate] exchanges chains on
// every new connection, before any stream can open. [Revocations] lets those spread, and a
// [TokenLog] records the tokens that this node has issued.
//
// An Identity does not change after it is loaded. The other types are safe for concurrent use once
// their exported fields are set. The Roster never calls other components, so they may call it with
// their own locks held.
package auth
