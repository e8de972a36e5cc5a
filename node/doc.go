// Package node embeds one peer of a mesh in a Go program.
//
// [Start] opens a node and joins or founds a mesh; [New] and [Node.Run] do the same in two steps. A
// program whose node should run WebAssembly or commands must call [ServeChild] at the start of main.
// [Map] applies a Go function to a slice on many nodes, and packages pool and dataset offer richer
// models.
//
// Most types here are aliases, and the comment of each links to the type that has its fields. On the
// command line, "go doc meshnode/api.JobSpec" shows those of [JobSpec].
//
// Once Ready is closed, all methods of a Node are safe for concurrent use. A Node only wires
// services together and forwards to them; docs/design/architecture.md describes those.
package node
