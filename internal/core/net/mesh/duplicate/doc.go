// Package duplicate detects two nodes that run with one identity, which happens when a node's
// directory is copied and both copies are started.
//
// Members treat such nodes as one, so a message reaches either of them. Neither node notices,
// because no node connects to its own ID. But each run has its own boot ID. Every node therefore
// reports its boot ID to a few members, and a member that hears two IDs alternate tells both nodes.
//
// A [Detector] is safe for concurrent use once its exported fields are set.
package duplicate
